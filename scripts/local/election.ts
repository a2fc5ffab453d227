/** Reports the election that a fault causes, from the members' own election events. */
import { setTimeout as delay } from "node:timers/promises";
import { z } from "zod";
import { nodeName } from "../clusterAccess/addresses.ts";
import { get } from "../clusterAccess/request.ts";
import { elapsed } from "../lib/elapsed.ts";
import { readJson } from "../lib/readJson.ts";
import { pollUntil } from "../lib/wait.ts";
import { findLeader, type Observation, observeNode } from "./observation.ts";

export type ElectionStep = {
  /** Milliseconds since the fault began. */
  readonly afterMs: number;
  readonly member: string;
  /** The member's event, or "serving" when the new leader first serves. */
  readonly event: string;
  readonly message: string;
};

const timeoutMs = 5_000;
const pollMs = 50;

const reportSchema = z.object({
  timeMs: z.number(),
  electionEvents: z.array(z.object({ timeMs: z.number(), event: z.string(), message: z.string() })),
});

/**
 * Polls the nodes until a leader of a later term serves, or `signal` is aborted. This runs in parallel with the wait
 * for the whole cluster, whose observations are too slow for accurate timing.
 *
 * @param faultMs when the fault began, by `Date.now()`
 * @returns `null` if no new leader was seen to serve
 */
export async function watchForNewLeader(
  before: Observation,
  faultMs: number,
  signal: AbortSignal,
): Promise<ElectionStep | null> {
  const oldLeader = findLeader(before.nodes);
  const termBefore = Math.max(...before.nodes.map(({ status }) => status?.term ?? 0));
  // Skip the old leader: if it is paused, it would delay every round of polling.
  const otherNodes = before.nodes.filter((node) => node !== oldLeader);
  for (;;) {
    const isLastRound = signal.aborted;
    const leader = findLeader(await Promise.all(otherNodes.map(observeNode)));
    if (leader?.trouble === null && (leader.status?.term ?? 0) > termBefore) {
      const member = nodeName(leader.number);
      return { afterMs: Date.now() - faultMs, member, event: "serving", message: "serves writes" };
    }
    if (isLastRound) return null;
    await delay(pollMs);
  }
}

/**
 * A leader may serve again while the votes against it are on their way to the contract, which then replaces it. If the
 * members withdrew their votes before one of them had sent them, it stays. Only time tells these cases apart.
 *
 * @returns whether there were such votes, in which case `after` is out of date
 */
export async function waitForSentVotes(
  before: Observation,
  after: Observation,
  faultMs: number,
): Promise<boolean> {
  const leader = findLeader(before.nodes)?.number;
  if (leader === undefined || findLeader(after.nodes)?.number !== leader) return false;
  const steps = await fetchElectionSteps(after, faultMs);
  const votes = steps.filter(({ event }) => event === "voted");
  if (new Set(votes.map(({ member }) => member)).size * 2 <= after.nodes.length) return false;
  await pollUntil(
    async () => findLeader(await Promise.all(after.nodes.map(observeNode)))?.number !== leader,
    timeoutMs,
  );
  return true;
}

/**
 * Collects all steps, oldest first. Members log a new leader only once they have read its voters from the chain, which
 * can be after it serves.
 *
 * @param serving the result of `watchForNewLeader`
 */
export async function collectElection(
  after: Observation,
  faultMs: number,
  serving: ElectionStep | null,
): Promise<readonly ElectionStep[]> {
  if (serving === null) return fetchElectionSteps(after, faultMs);
  const isChainDown = after.head === null;
  let steps: readonly ElectionStep[] = [];
  await pollUntil(async () => {
    steps = await fetchElectionSteps(after, faultMs);
    return isChainDown || steps.length === 0 || steps.some(({ event }) => event === "new-leader");
  }, timeoutMs);
  return [...steps, serving].sort((a, b) => a.afterMs - b.afterMs);
}

export function formatStep(step: ElectionStep): string {
  return `${elapsed(step.afterMs)} ${describeStep(step)}`;
}

export function describeStep({ member, event, message }: Omit<ElectionStep, "afterMs">): string {
  return isAboutCluster(event) ? message : `${member}: ${message}`;
}

/** Whether every member reports this event in the same words. */
export function isAboutCluster(event: string): boolean {
  return ["new-leader", "joined", "left"].includes(event);
}

/**
 * @param faultMs when the fault began, by `Date.now()`
 * @returns the running members' events since then, oldest first
 */
async function fetchElectionSteps(
  { nodes }: Observation,
  faultMs: number,
): Promise<readonly ElectionStep[]> {
  const running = nodes.filter(({ process }) => process === "runs");
  const perMember = await Promise.all(
    running.map(({ number, url }) => fetchMemberSteps(nodeName(number), url, faultMs)),
  );
  const steps = perMember.flat().sort((a, b) => a.afterMs - b.afterMs);
  // Every member reports the same new leader. The first report is enough.
  const isRepeated = (step: ElectionStep, index: number) =>
    step.event === "new-leader" &&
    steps.findIndex(({ message }) => message === step.message) < index;
  return steps.filter((step, index) => !isRepeated(step, index));
}

async function fetchMemberSteps(
  member: string,
  url: string,
  faultMs: number,
): Promise<readonly ElectionStep[]> {
  const sentMs = Date.now();
  const response = await get(`${url}/ws/metrics`, timeoutMs).catch(() => null);
  const receivedMs = Date.now();
  const report = readJson(response?.text ?? "", reportSchema);
  if (!report.ok) return [];
  const { timeMs, electionEvents } = report.value;
  // Correct for clock skew, for example after `fault clock`. The member created its report between `sentMs` and
  // `receivedMs`.
  const aheadMs = timeMs - Math.min(Math.max(timeMs, sentMs), receivedMs);
  return electionEvents
    .map(({ timeMs: eventMs, event, message }) => ({
      afterMs: eventMs - aheadMs - faultMs,
      member,
      event,
      message,
    }))
    .filter(({ afterMs }) => afterMs >= 0);
}
