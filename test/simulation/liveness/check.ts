/**
 * A connected majority must serve, whatever else is broken (protocol.md, "When a majority does not serve").
 *
 * The faults are frozen at a random moment: none begins, and none ends. Only the machines of one majority and the links
 * between them are repaired. The chain, each endpoint and the other members stay as they are. If the majority cannot
 * serve for a reason that safety demands, a member must report that reason, and the remedy for it must help.
 */
import { createRandom } from "../../../scripts/lib/random.ts";
import { counterAdapter, submitTo } from "../clients/gateway.ts";
import { letterAt } from "../names.ts";
import { describeState, isStoppedToAvoidLoss } from "../oracle/health.ts";
import { Violation } from "../oracle/violation.ts";
import type { Host } from "../world/host.ts";
import { every, runUntil, type World } from "../world/world.ts";
import { listMissingChannels } from "./channels.ts";
import { addToMajority, completeMajority } from "./majority.ts";
import { applyRemedy, type Remedy } from "./remedies.ts";

export type Liveness = {
  /** The longest wait for a write since the last remedy, in suspicion times. */
  readonly silence: number;
  readonly remedies: readonly Remedy[];
};

/** All in suspicion times. A member's wait for a leader may have doubled to 32 before the faults were frozen. */
const silenceMax = 100;
/** After this long without a write, the operator reads what the members report. */
const patience = 5;
/** The majority must serve for this long without such a pause, because a leader may stop it by its next step. */
const steady = 4;
/** A working chain gets the time for this many confirmed transactions, in addition to `silenceMax`. */
const transactionsMax = 10;
/** Each remedy may uncover the need for another. */
const remediesMax = 6;

/**
 * @param sites these belong to the majority; any others that it needs are drawn
 * @returns null if the faults leave no majority to connect
 * @throws Violation
 */
export function checkLiveness(world: World, sites: readonly number[] = []): Liveness | null {
  const { scenario, queue, chain } = world;
  const suspectAfterMs = 10 * scenario.heartbeatMs;
  const random = createRandom(scenario.seed).fork(52);
  const frozenMs = queue.nowMs();
  // A host that alternates two processes can spoil every cold start (protocol.md, "What is accepted").
  for (const host of world.hosts) host.hearers = null;
  const majority: Host[] = [];
  for (const host of world.hosts)
    if (sites.includes(host.site)) addToMajority(world, majority, host);
  const remedies: Remedy[] = [];
  const writes = startWrites(world, majority);
  let sinceMs = frozenMs;
  try {
    for (;;) {
      const { length } = majority;
      // The members may change meanwhile.
      if (!completeMajority(world, majority, random)) return null;
      if (majority.length > length) sinceMs = queue.nowMs();
      const servedMs = waitForSteadyWrites(world, writes.lastMs);
      // Writes can hide a missing channel until the next fault, and a remedy would hide it for good.
      const owed = listMissingChannels(majority).find(({ isOwed }) => isOwed);
      if (servedMs !== null && owed === undefined) {
        return { silence: Math.max(servedMs - sinceMs, 0) / suspectAfterMs, remedies };
      }
      const mayHelp = owed === undefined && remedies.length < remediesMax;
      const remedy = mayHelp ? applyRemedy(world, majority, frozenMs) : null;
      if (remedy !== null) {
        remedies.push(remedy);
        sinceMs = queue.nowMs();
      }
      const chainMs = transactionsMax * (scenario.confirmations + 1) * scenario.blockMs;
      const boundMs = silenceMax * suspectAfterMs + (chain.isWorking() ? chainMs : 0);
      if (queue.nowMs() - sinceMs <= boundMs) continue;
      if (owed !== undefined)
        throw new Violation("a connected majority has its channels", owed.description);
      if (isStoppedToAvoidLoss(world)) return null;
      const letters = majority.map(({ site }) => letterAt(site)).join("");
      throw new Violation(
        "a connected majority serves",
        `${letters} did not, after the remedies [${remedies.join(", ")}]: ${describeState(world)}`,
      );
    }
  } finally {
    writes.stop();
  }
}

/** Writes at each member of the majority. An increment by zero goes through the log, but changes nothing. */
function startWrites(world: World, majority: readonly Host[]) {
  const submit = submitTo(world, counterAdapter);
  let lastMs = Number.NEGATIVE_INFINITY;
  let isStopped = false;
  let turn = 0;
  every(world, 3 * world.scenario.heartbeatMs, () => {
    turn += 1;
    const host = majority[turn % majority.length];
    if (host === undefined || isStopped) return false;
    const reply = ({ kind }: { readonly kind: string }) => {
      if (kind === "refused") lastMs = world.queue.nowMs();
    };
    submit({ site: host.site, operation: { kind: "increment", by: 0 }, key: null, reply });
    return true;
  });
  return {
    lastMs: () => lastMs,
    stop() {
      isStopped = true;
    },
  };
}

/** @returns when the steady writes began; null after a pause that calls for the operator */
function waitForSteadyWrites(world: World, lastWriteMs: () => number): number | null {
  const { queue, scenario } = world;
  const suspectAfterMs = 10 * scenario.heartbeatMs;
  const startMs = queue.nowMs();
  let firstMs: number | null = null;
  const isSteady = () => firstMs !== null && lastWriteMs() - firstMs >= steady * suspectAfterMs;
  runUntil(world, Number.POSITIVE_INFINITY, () => {
    if (lastWriteMs() > startMs) firstMs ??= lastWriteMs();
    const pausedMs = queue.nowMs() - Math.max(startMs, lastWriteMs());
    return isSteady() || pausedMs >= patience * suspectAfterMs;
  });
  return isSteady() ? firstMs : null;
}
