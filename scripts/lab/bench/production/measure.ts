/** Measures one row on two running systems. */
import { setTimeout as delay } from "node:timers/promises";
import { printError } from "../../../lib/terminal.ts";
import { readProcessUsage } from "../../../lib/usage.ts";
import type { Load, Targets } from "../load/etcd/clients.ts";
import type { Limits, Tally } from "../load/rounds.ts";
import { type LoadGenerator, startGenerator } from "../load/workers.ts";
import { awaitLeader, measurePeakMemory, waitUntilQuiet } from "../scale/members.ts";
import type { Member } from "../subject.ts";
import { benchUser, compact, signIn } from "./logins.ts";
import { createProxies, type RunningProxy } from "./proxies.ts";
import { firstWarmUp, hasLargeValues, type LoadRow, type LoadRowName, loadRows } from "./rows.ts";
import type { Pair, SecuredSystem } from "./systems.ts";

export type Timing = {
  readonly rounds: number;
  /** The length of an ordinary round. */
  readonly seconds: number;
  /** The most seconds that one warm-up may take, and the seconds in which idle clusters settle. */
  readonly warmUp: number;
  readonly signal: AbortSignal;
};

export type Round = {
  readonly perSecond: number;
  readonly failed: number;
  readonly hasLeaderChanged: boolean;
  /** Processor time per call, or per event that a watcher received. */
  readonly cpuMicros: {
    /** Includes the leader. */
    readonly members: number;
    readonly leader: number;
    readonly proxy: number;
    readonly generator: number;
    /** This process, whose main work is to delay the traffic between members. */
    readonly relay: number;
  };
  /** The most anonymous memory of any member. */
  readonly peakMiB: number;
};

export type LoadFigures = Pair<readonly Round[]> & {
  readonly row: LoadRowName;
  /** false if the time limit ended a warm-up. */
  readonly isWarm: boolean;
};

/** For each round, the processor time of all members in percent of one core. */
export type IdleFigures = Pair<readonly number[]>;

/** One system's part in a row. */
type Side = {
  readonly system: SecuredSystem;
  readonly generator: LoadGenerator;
  readonly proxy: RunningProxy | null;
  readonly token: string;
  readonly rootToken: string;
};

/** Multiples of `seconds`. By default the idle rounds add up to a minute, in which each member reads the chain once. */
export const roundFactors = { idle: 6, large: 2 };

/** Both systems are measured at the same time. */
export async function measureIdle(
  systems: Pair<SecuredSystem>,
  timing: Timing,
): Promise<IdleFigures> {
  const { rounds, seconds, warmUp, signal } = timing;
  printError(
    `idle: settling for ${warmUp} s, then measuring for ${rounds * seconds * roundFactors.idle} s`,
  );
  await delay(warmUp * 1_000, undefined, { signal });

  async function measure({ members }: SecuredSystem): Promise<readonly number[]> {
    const percentages: number[] = [];
    while (percentages.length < rounds) {
      const [readSeconds, startedMs] = [startCpuClock(members), performance.now()];
      await delay(seconds * roundFactors.idle * 1_000, undefined, { signal });
      percentages.push((100_000 * readSeconds()) / (performance.now() - startedMs));
    }
    return percentages;
  }

  const [ours, etcd] = await Promise.all([measure(systems.ours), measure(systems.etcd)]);
  return { ours, etcd };
}

/** This also writes the keys that the row `range` reads. @returns false if the time limit ended it */
export function warmUpSystems(systems: Pair<SecuredSystem>, timing: Timing): Promise<boolean> {
  return withSides(systems, { signal: timing.signal, isProxied: false }, (sides) =>
    warmUp(sides, firstWarmUp, timing),
  );
}

export function measureLoad(
  systems: Pair<SecuredSystem>,
  name: LoadRowName,
  timing: Timing,
): Promise<LoadFigures> {
  const row = loadRows[name];
  const { isProxied = false, roundTripMs = 0 } = row;
  const seconds = timing.seconds * (hasLargeValues(row) ? roundFactors.large : 1);
  for (const { network } of [systems.ours, systems.etcd]) network?.setRoundTrip(roundTripMs);
  return withSides(systems, { signal: timing.signal, isProxied }, async (sides) => {
    const isWarm = await warmUp(sides, row, { ...timing, seconds });
    const rounds: Pair<Round[]> = { ours: [], etcd: [] };
    const order: (keyof typeof rounds)[] = ["ours", "etcd"];
    for (let number = 1; number <= timing.rounds; number++) {
      for (const key of order) {
        const { round } = await runRound(sides[key], row.load, { seconds });
        rounds[key].push(round);
        printError(`${name}, round ${number}, ${systems[key].name}: ${describeRound(round)}`);
      }
      // The machine's background load drifts over time.
      order.reverse();
    }
    return { row: name, isWarm, ...rounds };
  });
}

async function withSides<Result>(
  systems: Pair<SecuredSystem>,
  { signal, isProxied }: { readonly signal: AbortSignal; readonly isProxied: boolean },
  work: (sides: Pair<Side>) => Promise<Result>,
): Promise<Result> {
  // One process serves both systems for a whole row, so its own code is compiled for both.
  const generator = startGenerator(signal);
  const proxies = createProxies(signal);

  async function prepare(system: SecuredSystem): Promise<Side> {
    const proxy = isProxied ? await proxies.start(system) : null;
    const url = system.urls[await awaitLeader(system, signal)] ?? "";
    const token = isProxied && system.proxy.signsIn ? "" : await signIn(url, benchUser);
    return { system, generator, proxy, token, rootToken: await signIn(url, system.root) };
  }

  try {
    return await work({ ours: await prepare(systems.ours), etcd: await prepare(systems.etcd) });
  } finally {
    generator.stop();
    await proxies.stop();
  }
}

/** V8 compiles a function after a number of calls, so a count holds on any machine. etcd needs only one round. */
async function warmUp(
  { ours, etcd }: Pair<Side>,
  { load, warmUpCount }: Pick<LoadRow, "load" | "warmUpCount">,
  timing: Timing,
): Promise<boolean> {
  const { count } = await runRound(ours, load, { seconds: timing.warmUp, count: warmUpCount });
  await runRound(etcd, load, { seconds: timing.seconds });
  return count >= warmUpCount;
}

async function runRound(
  side: Side,
  load: Load,
  limits: Limits,
): Promise<{ round: Round; count: number }> {
  const { system, generator, proxy } = side;
  const leader = await awaitLeader(system);
  const request = { system: system.name, load, targets: chooseTargets(side, leader) };
  const run = (until: Limits) =>
    generator.run<Tally>({ kind: "round", order: { ...request, ...until } });
  // This opens the connections, unless those of the previous round still fit.
  let tally = await run({ seconds: 0 });
  const clocks = {
    members: startCpuClock(system.members),
    leader: startCpuClock(system.members.slice(leader, leader + 1)),
    proxy: startCpuClock(proxy === null ? [] : [proxy]),
    generator: startCpuClock([{ name: "the load generator", pid: generator.pid }]),
    relay: startCpuClock([{ name: "the benchmark", pid: () => process.pid }]),
  };
  const peakMiB = await measurePeakMemory(system, async () => {
    tally = await run(limits);
    if (hasLargeValues({ load })) await compact(system.urls[leader] ?? "", side.rootToken);
    // Deferred work counts for this system, and must not slow down the other's round.
    await waitUntilQuiet(system);
  });
  const { count, failed, elapsedSeconds } = tally;
  if (count === 0) throw new Error(`${system.name} refused all ${failed} calls of a round`);
  const readMicros = (clock: () => number) => (1e6 * clock()) / count;
  const cpuMicros = {
    members: readMicros(clocks.members),
    leader: readMicros(clocks.leader),
    proxy: readMicros(clocks.proxy),
    generator: readMicros(clocks.generator),
    relay: readMicros(clocks.relay),
  };
  const hasLeaderChanged = (await awaitLeader(system)) !== leader;
  return {
    count,
    round: { perSecond: count / elapsedSeconds, failed, hasLeaderChanged, cpuMicros, peakMiB },
  };
}

function chooseTargets({ system: { urls }, proxy, token }: Side, leader: number): Targets {
  const getUrl = (position: number) =>
    (proxy?.url ?? urls[position % urls.length] ?? "").replace("://", `://:${token}@`);
  return { leader: getUrl(leader), follower: getUrl(leader + 1) };
}

/** @returns a function that reads the processor seconds that these processes have used since this call */
export function startCpuClock(processes: readonly Member[]): () => number {
  const readTotal = () => processes.reduce((total, each) => total + readCpuSeconds(each), 0);
  const initial = readTotal();
  return () => readTotal() - initial;
}

function readCpuSeconds(member: Member): number {
  const usage = readProcessUsage(member);
  if (usage === null) throw new Error(`${member.name} is not running`);
  return usage.cpuSeconds;
}

function describeRound({ perSecond, cpuMicros: { members, proxy } }: Round): string {
  return `${perSecond.toFixed(0)}/s, ${(members + proxy).toFixed(0)} µs`;
}
