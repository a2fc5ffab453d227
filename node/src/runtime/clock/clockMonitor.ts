/**
 * Collects evidence for the cluster time from the other members and the chain, and logs a warning if the wall clock is
 * wrong.
 *
 * Members query each other with a service message. The chain is queried only while the time is in doubt: otherwise the
 * regular reads of the contract are enough.
 */
import { z } from "zod";
import { validBoot } from "../../consensus/state/membership.ts";
import { chooseWaitPauseMs } from "../lib/waitPause.ts";
import type { Member } from "../memberTypes.ts";
import type { Log } from "../ports.ts";
import type { ClusterClock } from "./clusterClock.ts";

export type ClockMonitorOptions = {
  readonly clock: ClusterClock;
  /** Resolves with one response for each other member; null for a member that did not respond. It never rejects. */
  readonly fetchMemberTimes: () => Promise<readonly (Uint8Array | null)[]>;
  readonly rpc: (method: string, params: readonly unknown[]) => Promise<unknown>;
  readonly log: Pick<Log, "info" | "warn">;
};

/** A service name whose messages the node handles itself. */
export const clockService = "dstack-cluster-clock";
export const checkEveryMs = 1_000;
/** Rounds between two queries of the members, while the time is not in doubt. */
const membersEveryRounds = 15;
/** The time between two queries of the chain, which grows while the doubt lasts. */
const chainPauseMs = { min: 15_000, max: 300_000 } as const;
/**
 * The round in which the chain may first be queried. After a start, the members or a new block usually confirm the time
 * before this round.
 */
const firstChainRound = 5;
/** Bounds the age of a response, which includes its transit time and the wait for the slowest member. */
const responseMsMax = 2_000;

const pendingBlock = z.object({ timestamp: z.string().regex(/^0x[0-9a-f]{1,10}$/i) });

/** @returns the function to call every `checkEveryMs`; its promise never rejects */
export function createClockMonitor(options: ClockMonitorOptions): () => Promise<void> {
  const { clock, log } = options;
  let round = 0;
  let nextMembersRound = 0;
  let nextChainRound = firstChainRound;
  let doubtMs = 0;
  let wasOk = true;

  async function checkMembers(): Promise<void> {
    nextMembersRound = round + membersEveryRounds;
    recordMemberTimes(clock, await options.fetchMemberTimes());
  }

  async function checkChain(): Promise<void> {
    const pauseMs = chooseWaitPauseMs(doubtMs, chainPauseMs.min, chainPauseMs.max);
    nextChainRound = round + pauseMs / checkEveryMs;
    // Ignore errors: the regular reads of the contract already report an unreachable chain.
    const response = await options
      .rpc("eth_getBlockByNumber", ["pending", false])
      .catch(() => null);
    const block = pendingBlock.safeParse(response);
    if (block.success) clock.recordPendingBlock(Number(block.data.timestamp) * 1_000);
  }

  function logChange(): void {
    const { ok, reason, aheadMs, time } = clock.status();
    if (ok === wasOk) return;
    wasOk = ok;
    const fields = { aheadMs, clusterTime: time };
    if (ok) log.info({ event: "resolved", ...fields }, "this machine's clock is correct again");
    else log.warn(fields, `${reason}: check its time source`);
  }

  return async () => {
    round += 1;
    const isInDoubt = clock.needsEvidence();
    doubtMs = isInDoubt ? doubtMs + checkEveryMs : 0;
    const isUnconfirmed = clock.confirmedMs() === null;
    logChange();
    await Promise.all([
      isInDoubt || isUnconfirmed || round >= nextMembersRound ? checkMembers() : null,
      isInDoubt && round >= nextChainRound ? checkChain() : null,
    ]);
  };
}

/**
 * Call this when a channel opens. A member that has just started may lead a moment later, and needs the other members'
 * time before that.
 */
export async function confirmTime(
  member: Pick<Member, "clock" | "runner" | "peers">,
): Promise<void> {
  if (member.clock.confirmedMs() === null)
    recordMemberTimes(member.clock, await fetchMemberTimes(member));
}

function recordMemberTimes(clock: ClusterClock, responses: readonly (Uint8Array | null)[]): void {
  clock.recordMemberTimes(responses.flatMap(decodeTime), responses.length);
}

/** Asks every other member for its cluster time. */
export function fetchMemberTimes(
  member: Pick<Member, "runner" | "peers">,
): Promise<readonly (Uint8Array | null)[]> {
  const { membership, view, setup } = member.runner.replica();
  const peers = member.peers();
  if (view === null || peers === null) return Promise.resolve([]);
  const request = { kind: "service", service: clockService, payload: new Uint8Array() } as const;
  const otherMembers = view.roster.members.filter(({ id }) => id !== setup.self.member);
  return Promise.all(
    otherMembers.map(async ({ id, bootKey: registered }) => {
      const boot = { member: id, bootKey: validBoot(membership, view.roster, id) ?? registered };
      const response = await peers.request(boot, request, responseMsMax).catch(() => null);
      return response?.kind === "service" ? response.answer : null;
    }),
  );
}

/** The response to another member: decimal milliseconds, or nothing while the time here is not confirmed. */
export function encodeTime(clock: Pick<ClusterClock, "confirmedMs">): Uint8Array {
  return Buffer.from(String(clock.confirmedMs() ?? ""));
}

function decodeTime(response: Uint8Array | null): readonly number[] {
  const text = response === null ? "" : Buffer.from(response).toString("latin1");
  return /^\d{1,14}$/.test(text) ? [Number(text)] : [];
}
