/** Reports the inputs and effects of processes to the trace and the oracle. */
import type { Input } from "../../../node/src/consensus/input.ts";
import type { Replica, Step } from "../../../node/src/consensus/state/replica.ts";
import type { Process, Watch } from "../process/process.ts";
import { type Host, isAstray, noteColdStart } from "../world/host.ts";
import type { World } from "../world/world.ts";
import { describeAck, describeEffect, describeInput } from "./describe.ts";

/** Creates the observer of one process. From a made-up cluster, the oracle learns only the entries. */
export function telling(world: World, host: Host): Watch {
  const { oracle, trace } = world;
  const lastAck = { said: "" };
  const isReal = ({ disk, replica }: Process, after = replica()) => !isAstray(host, disk, after);
  return {
    ...oracle,
    stepped(process, before, input, taken) {
      if (trace.recording) tell(world, lastAck, { process, before, input, taken });
      if (!isReal(process, taken.replica)) return oracle.learned(taken);
      const committedTo = oracle.committedTo();
      oracle.stepped(process, before, input, taken);
      if (oracle.committedTo() > committedTo) noteColdStarts(world, taken, committedTo);
    },
    applied: (process, ...what) => isReal(process) && oracle.applied(process, ...what),
    captured: (process, ...what) => isReal(process) && oracle.captured(process, ...what),
    hashed: (process, ...what) => isReal(process) && oracle.hashed(process, ...what),
  };
}

/** Tells the hosts of the cold starts that this step is the first to commit. */
function noteColdStarts({ hosts, processOf }: World, { effects }: Step, afterIndex: number): void {
  const entries = effects.flatMap((effect) => (effect.kind === "commit" ? effect.entries : []));
  for (const entry of entries) {
    const { index, body } = entry;
    if (index <= afterIndex || body.kind !== "term-start" || !body.cold) continue;
    for (const { bootKey } of body.roster.members) {
      const named = processOf.get(bootKey);
      const host = named && hosts[named.site];
      if (named && host) noteColdStart(host, named, entry);
    }
  }
}

function tell(
  { trace, nameOf }: World,
  lastAck: { said: string },
  told: {
    readonly process: Process;
    readonly before: Replica;
    readonly input: Input;
    readonly taken: Step;
  },
): void {
  const { process, before, input, taken } = told;
  const isOldNews = input.kind === "view" && input.view === before.view;
  const said = isOldNews ? null : describeInput(input, nameOf);
  if (said !== null) trace.note(() => `${process.name} <- ${said()}`);
  for (const effect of taken.effects) {
    const asked = describeEffect(effect, nameOf);
    if (asked !== null) trace.note(() => `${process.name}      ${asked()}`);
    const ack = describeAck(effect, lastAck.said, nameOf);
    if (ack === null) continue;
    lastAck.said = ack;
    trace.note(() => `${process.name}      ${ack}`);
  }
  const { status } = taken.replica;
  if (status !== before.status) trace.note(() => `${process.name} is ${status}`);
}

export function describeDisk({ log, promised, snapshot }: Replica): string {
  const { index, term } = log.last;
  return ` with a log up to ${index} of term ${term}, a promise of ${promised?.term ?? "none"}${
    snapshot === null ? "" : `, a snapshot at ${snapshot.at.index}`
  }`;
}
