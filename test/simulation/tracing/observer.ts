/** Reports the inputs and effects of processes to the trace and the oracle. */
import type { Input } from "../../../node/src/consensus/input.ts";
import { listSuspended } from "../../../node/src/consensus/state/membership.ts";
import type { Replica, Step } from "../../../node/src/consensus/state/replica.ts";
import { checkRecoveries } from "../oracle/recoveries.ts";
import type { Process, ProcessObserver } from "../process/process.ts";
import { type Host, hasMadeUpLog, noteColdStart } from "../world/host.ts";
import type { World } from "../world/world.ts";
import { describeAck, describeEffect, describeInput } from "./describe.ts";

/** Creates the observer of one process. From a made-up cluster, the oracle learns only the entries. */
export function createObserver(world: World, host: Host): ProcessObserver {
  const { oracle, trace } = world;
  const lastAck = { said: "" };
  const isReal = ({ disk, replica }: Process, after = replica()) =>
    !hasMadeUpLog(host, disk, after);
  return {
    ...oracle,
    stepped(process, before, input, taken) {
      if (trace.recording) traceStep(world, lastAck, { process, before, input, taken });
      if (world.scenario.recoveries !== undefined) checkRecoveries(world, process, before, taken);
      if (!isReal(process, taken.replica)) return oracle.learned(before, taken);
      const committedTo = oracle.committedTo();
      oracle.stepped(process, before, input, taken);
      if (oracle.committedTo() > committedTo) noteColdStarts(world, taken, committedTo);
    },
    applied: (process, ...what) => isReal(process) && oracle.applied(process, ...what),
    captured: (process, ...what) => isReal(process) && oracle.captured(process, ...what),
    hashed: (process, ...what) => isReal(process) && oracle.hashed(process, ...what),
  };
}

/** Notifies the hosts of the cold starts that this step is the first to commit. */
function noteColdStarts(
  { hosts, processOf, tally }: World,
  { replica, effects }: Step,
  afterIndex: number,
): void {
  const entries = effects.flatMap((effect) => (effect.kind === "commit" ? effect.entries : []));
  for (const entry of entries) {
    const { index, body } = entry;
    if (index <= afterIndex || body.kind !== "term-start" || !body.cold) continue;
    if (listSuspended(replica.membership).length > 0) tally.withoutSuspended += 1;
    for (const { bootKey } of body.roster.members) {
      const named = processOf.get(bootKey);
      const host = named && hosts[named.site];
      if (named && host) noteColdStart(host, named, entry);
    }
  }
}

export function traceStep(
  { trace, nameOf }: Pick<World, "trace" | "nameOf">,
  lastAck: { said: string },
  stepInfo: {
    readonly process: Pick<Process, "name">;
    readonly before: Replica;
    readonly input: Input;
    readonly taken: Step;
  },
): void {
  const { process, before, input, taken } = stepInfo;
  const isUnchanged = input.kind === "view" && input.view === before.elections.chainView;
  const inputLine = isUnchanged ? null : describeInput(input, nameOf);
  if (inputLine !== null) trace.note(() => `${process.name} <- ${inputLine()}`);
  for (const effect of taken.effects) {
    const effectLine = describeEffect(effect, nameOf);
    if (effectLine !== null) trace.note(() => `${process.name}      ${effectLine()}`);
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
