/** Measures one load on running systems, which take turns. */
import { setMaxListeners } from "node:events";
import { describeError } from "../../../lib/failure.ts";
import { rejectOnAbort } from "../../../lib/interruption.ts";
import { printError } from "../../../lib/terminal.ts";
import type { Client } from "../load/closedLoop.ts";
import { countCalls, type Limits, type Tally } from "../load/rounds.ts";
import { startCpuClock, type Timing } from "../production/measure.ts";
import { awaitLeader, waitUntilQuiet } from "../scale/members.ts";
import type { BenchSystem } from "../subject.ts";
import type { Call, ServiceLoad } from "./loads.ts";
import type { Target } from "./transports.ts";

export type Side = {
  readonly name: "usual" | "larger" | "baseline";
  /** The baseline's server is one of its members. */
  readonly system: BenchSystem;
  locate(leader: number): Omit<Target, "signal">;
};

export type ServiceRound = {
  readonly perSecond: number;
  readonly cpuMicros: {
    /** All processes of the system, including the leader. */
    readonly all: number;
    readonly leader: number;
    readonly client: number;
  };
};

export type Measurement = {
  readonly rounds: Partial<Record<Side["name"], ServiceRound[]>>;
  /** Reasons to distrust the figures. */
  readonly warnings: string[];
};

type OpenSide = Side & { readonly leader: number; readonly calls: readonly Call[] };

/** How long the last calls of a round may take. */
const graceMs = 120_000;

/** @throws Error if a round has no successful call, or does not end */
export async function measureServiceLoad(
  sides: readonly Side[],
  load: ServiceLoad,
  timing: Timing,
): Promise<Measurement> {
  const ended = new AbortController();
  const signal = AbortSignal.any([timing.signal, ended.signal]);
  setMaxListeners(0, signal);
  const rounds: Measurement["rounds"] = {};
  const warnings = new Set<string>();

  async function run({ name, calls }: OpenSide, limits: Limits): Promise<Tally> {
    let reason = "";
    const onError = (error: unknown) => {
      reason ||= describeError(error);
    };
    const timer = setTimeout(
      () => ended.abort(new Error(`${name} left calls without a response`)),
      1_000 * limits.seconds + graceMs,
    );
    const clients = calls.map((call) => toClient(call, signal, onError));
    const tally = await Promise.race([rejectOnAbort(signal), countCalls(clients, limits)]).finally(
      () => clearTimeout(timer),
    );
    if (tally.count === 0) throw new Error(`all calls to ${name} failed: ${reason}`);
    if (tally.failed > 0) warnings.add(`${tally.failed} calls to ${name} failed: ${reason}`);
    return tally;
  }

  async function open(side: Side): Promise<OpenSide> {
    const leader = await awaitLeader(side.system, signal);
    const opened = { ...side, leader, calls: await load.open({ ...side.locate(leader), signal }) };
    const { count } = await run(opened, { seconds: timing.warmUp, count: load.warmUpCount });
    if (count < load.warmUpCount) warnings.add("the warm-up was cut short; raise --warm-up");
    await waitUntilQuiet(side.system);
    return opened;
  }

  try {
    const order = await Promise.all(sides.map(open));
    for (let number = 1; number <= timing.rounds; number++) {
      for (const side of order) {
        const round = await measureRound(side, () => run(side, timing));
        rounds[side.name] = [...(rounds[side.name] ?? []), round];
        const figures = `${round.perSecond.toFixed(0)}/s, ${round.cpuMicros.all.toFixed(0)} µs`;
        printError(`${load.label}, round ${number}, ${side.name}: ${figures}`);
        if ((await awaitLeader(side.system, signal)) !== side.leader)
          warnings.add(`the leader of ${side.name} changed`);
      }
      // The machine's background load drifts over time.
      order.reverse();
    }
    return { rounds, warnings: [...warnings] };
  } finally {
    ended.abort();
  }
}

async function measureRound(
  { system, leader }: OpenSide,
  run: () => Promise<Tally>,
): Promise<ServiceRound> {
  const readAll = startCpuClock(system.members);
  const readLeader = startCpuClock(system.members.slice(leader, leader + 1));
  const readClient = startCpuClock([{ name: "the benchmark", pid: () => process.pid }]);
  const { count, elapsedSeconds } = await run();
  // Deferred work counts for this system, and must not slow down the next one's round.
  await waitUntilQuiet(system);
  const readMicros = (clock: () => number) => (1e6 * clock()) / count;
  return {
    perSecond: count / elapsedSeconds,
    cpuMicros: {
      all: readMicros(readAll),
      leader: readMicros(readLeader),
      client: readMicros(readClient),
    },
  };
}

function toClient(call: Call, signal: AbortSignal, onError: (error: unknown) => void): Client {
  return {
    call(events) {
      call().then(
        (count) => {
          for (let number = 0; number < count; number++) events.onResponse();
          events.onEnd(true);
        },
        (error: unknown) => {
          onError(error);
          // A call may fail without any I/O, and must then not starve the event loop.
          setImmediate(() => events.onEnd(false));
        },
      );
    },
    isOpen: () => !signal.aborted,
    close: () => undefined,
  };
}
