/**
 * What must hold between the clusters before and after a recovery (protocol.md, section 16). Each cluster also has an oracle
 * of its own, which knows no other cluster's boots and entries. So it refuses every quorum, checkpoint and anchor with these.
 */
import type { Effect } from "../../../node/src/consensus/effect.ts";
import type { Replica, Step } from "../../../node/src/consensus/state/replica.ts";
import type { Process } from "../process/process.ts";
import type { World } from "../world/world.ts";
import { Violation } from "./violation.ts";

/** With a log and a promise that stay the same, `persist` only compacts the log or records a cold start. */
const passiveEffects: readonly Effect["kind"][] = [
  "send",
  "persist",
  "declined",
  "refresh-view",
  "note",
];

export function checkRecoveries(
  world: World,
  process: Process,
  before: Replica,
  taken: Step,
): void {
  const { view, membership, leadership } = taken.replica;
  if ((view?.recoveries ?? 0) > world.recoveries) checkStopped(process, before, taken);
  if (world.clusters.some((other) => other !== world && other.begun.has(membership.beginning)))
    throw new Violation("no log crosses a recovery", `${process.name} holds another cluster's`);
  if (leadership?.stage !== "active" || before.leadership?.stage === "active") return;
  world.activeTerms.push(leadership.term);
  checkOrder(world);
}

function checkStopped({ name }: Process, before: Replica, { replica, effects }: Step): void {
  const fail = (what: string) =>
    new Violation("an old member stops once it has read the recovery", `${name} ${what}`);
  if (replica.leadership !== null) throw fail("leads");
  if (replica.log.last.hash !== before.log.last.hash) throw fail("changes its log");
  if (replica.promised !== before.promised) throw fail("changes its promise");
  for (const effect of effects) {
    if (!passiveEffects.includes(effect.kind)) throw fail(`asks for ${effect.kind}`);
    if (effect.kind === "send" && ["ack", "promise"].includes(effect.message.kind))
      throw fail(`sends its ${effect.message.kind}`);
  }
}

/** Terms count whenever they were led, also by an old quorum long after the declaration. */
function checkOrder({ clusters }: World): void {
  let [lastTerm, lastMandate] = [0, 0];
  for (const { activeTerms, chain } of clusters) {
    if (activeTerms.length === 0) continue;
    const [firstTerm, { mandate }] = [Math.min(...activeTerms), chain.head()];
    if (firstTerm <= lastTerm)
      throw new Violation("terms rise across a recovery", `${firstTerm} after ${lastTerm}`);
    if (mandate <= lastMandate)
      throw new Violation("mandates rise across a recovery", `${mandate} after ${lastMandate}`);
    [lastTerm, lastMandate] = [Math.max(...activeTerms), mandate];
  }
}
