/**
 * A minority is unreachable while the chain records nothing. The other members must soon serve clients all the same,
 * and after the outage the contract must name the leader that serves (protocol.md, section 13). In other runs,
 * all members restart one after another while no endpoint responds (section 14).
 */
import { quorumSize } from "../../node/src/consensus/state/quorum.ts";
import { createRandom, type Random } from "../../scripts/lib/random.ts";
import type { ChainOutage } from "./faults/chainOutages.ts";
import { checkResponses, disconnectMinority, drawMinority } from "./minority.ts";
import { describeState } from "./oracle/health.ts";
import { Violation } from "./oracle/violation.ts";
import { findServingHost, type Host } from "./world/host.ts";
import { endProcess, startProcess } from "./world/machines.ts";
import { runUntil, type World } from "./world/world.ts";

/** How long the majority may be without a response, in suspicion times. No block counts towards it. */
const silenceMax = 10;
/** How long each leader is away before the next thing happens, in suspicion times. */
const absence = 15;
/** How long a member may take to rejoin, in suspicion times. */
const rejoinMax = 40;
/** A vote's deadline is at most 140 seconds ahead. */
export const expiryMs = 145_000;
/** How long the contract may take to catch up: in suspicion times, and in blocks and attempts for each election. */
const catchUpMax = 40;
const blocksPerElection = 4;
const attemptsMs = 10_000;

/** @returns false if no member can be spared, or if the members wait for the chain */
export function tryWithoutChain(world: World, outage: ChainOutage): boolean {
  const { scenario, hosts } = world;
  if (scenario.chainWaitMs === null || scenario.removeAfterMs !== null) return false;
  const random = createRandom(scenario.seed).fork(33);
  const minority = [...drawMinority(world, random)];
  if (minority.length === 0) return false;
  if (outage === "all endpoints are down" && canRestartAll(world) && random.fork(1).chance(0.5)) {
    checkRestartsWithoutChain(world, random);
    return true;
  }
  const survivors = listMembers(world).filter((host) => !minority.includes(host));
  const endOutage = startOutage(world, outage, random.pick(survivors));
  const returns = [disconnectMinority(world, minority, random)];
  checkServesWithoutChain(world, minority);

  const second = findServingHost(hosts);
  if (second !== undefined && !minority.includes(second) && canSpareAnother(world, minority)) {
    minority.push(second);
    returns.push(disconnectMinority(world, [second], random));
    checkServesWithoutChain(world, minority);
  }
  if (random.chance(0.4)) checkServesWithoutChain(world, minority, expiryMs);
  endOutage();
  // In the other runs, the old leaders return while the contract is still behind.
  if (random.chance(0.6)) checkContractCatchesUp(world);
  world.trace.note(() => "all are back");
  for (const bringBack of returns) bringBack();
  return true;
}

/** The roster must not be about to change, because a restarted member could not read the new one. */
function canRestartAll(world: World): boolean {
  const { revoked, departing, pending } = world.chain.head();
  const isRunning = ({ purpose, processes }: Host) =>
    purpose === "serving" && processes.length === 1;
  return (
    revoked.size + departing.size + pending.length === 0 && listMembers(world).every(isRunning)
  );
}

/** @throws Violation unless each member rejoins, and the contract catches up afterwards */
function checkRestartsWithoutChain(world: World, random: Random): void {
  const members = listMembers(world);
  const first = random.pick([findServingHost(members) ?? random.pick(members), ...members]);
  let endOutage: (() => void) | null = null;
  for (const host of [first, ...members.filter((other) => other !== first)]) {
    const [process] = host.processes;
    if (process === undefined) continue;
    // If the outage begins only after the first crash, that member's disk lacks the last recorded election.
    if (random.chance(0.5)) endOutage ??= startOutage(world, "all endpoints are down", host);
    endProcess(world, process);
    if (endOutage === null) checkContractCatchesUp(world);
    endOutage ??= startOutage(world, "all endpoints are down", host);
    if (random.chance(0.5)) checkServesWithoutChain(world, [host]);
    const { replica } = startProcess(world, host, process.disk);
    const untilMs = world.queue.nowMs() + rejoinMax * 10 * world.scenario.heartbeatMs;
    if (!runUntil(world, untilMs, () => replica().status === "normal"))
      throw new Violation("a member rejoins without the chain", describeState(world));
  }
  checkServesWithoutChain(world, []);
  endOutage?.();
  checkContractCatchesUp(world);
}

function listMembers({ chain, hosts }: World): readonly Host[] {
  const { members } = chain.head().roster;
  return hosts.filter(({ member }) => members.some(({ id }) => id === member));
}

function canSpareAnother(world: World, minority: readonly Host[]): boolean {
  const { length } = listMembers(world);
  return length - minority.length > quorumSize(length);
}

/** @returns a function that ends the outage */
function startOutage({ chain, trace }: World, outage: ChainOutage, survivor: Host): () => void {
  const set = (isOut: boolean) => {
    trace.note(() => (isOut ? outage : "the chain works again"));
    if (outage === "the chain is halted") chain.halt(isOut);
    if (outage === "all transactions are lost") chain.loseTransactions(isOut);
    chain.endpoints.forEach((endpoint, site) => {
      const isSurvivors = outage === "one endpoint is down" && site === survivor.site;
      if (isSurvivors || outage === "all endpoints are down") endpoint.away = isOut;
    });
  };
  set(true);
  return () => set(false);
}

/** @throws Violation if clients of the majority wait too long */
export function checkServesWithoutChain(world: World, minority: readonly Host[], forMs = 0): void {
  const suspectAfterMs = 10 * world.scenario.heartbeatMs;
  checkResponses(world, minority, {
    forMs: Math.max(forMs, absence * suspectAfterMs),
    silenceMaxMs: silenceMax * suspectAfterMs,
    invariant: "a majority serves without the chain",
  });
}

/** @throws Violation unless the contract soon names the leader that serves, in the same mandate */
export function checkContractCatchesUp(world: World): void {
  const { chain, hosts, queue, scenario } = world;
  const findMandate = () => findServingHost(hosts)?.processes.at(-1)?.replica().leadership?.mandate;
  const elections = 1 + Math.max((findMandate() ?? 0) - chain.head().mandate, 0);
  const patienceMs =
    catchUpMax * 10 * scenario.heartbeatMs +
    elections * (blocksPerElection * scenario.blockMs + attemptsMs);
  const isRecorded = () =>
    findServingHost(hosts)?.member === chain.head().leader &&
    findMandate() === chain.head().mandate;
  if (runUntil(world, queue.nowMs() + patienceMs, isRecorded)) return;
  throw new Violation("the contract names the leader that serves", describeState(world));
}
