/** Takes one system through outages, times its return, and checks after each that it has lost no write. */
import { setTimeout as delay } from "node:timers/promises";
import { pollUntil } from "../../../lib/wait.ts";
import type { Outage, Roles } from "./schedule.ts";
import type { OutageSystem } from "./systems.ts";
import { startWriter, type Writer } from "./writer.ts";

export type OutageResult = {
  readonly outage: string;
  readonly subject: string;
  readonly members: number;
  /** How long a member had to be down to be suspended; null if this outage needed no new suspension. */
  readonly suspensionMs: number | null;
  /** From the outage's last step to the first acknowledgement of a write sent after it; null if the system waits. */
  readonly unavailableMs: number | null;
  /** If the system waits: from the return of all members and the chain to the first acknowledgement. */
  readonly remedyMs: number | null;
  /** The writes that have been acknowledged so far. All were read back after this outage. */
  readonly checkedWrites: number;
};

type Options = {
  /** After an outage with a reason to wait, a system that acknowledges no write for this long counts as waiting. */
  readonly patienceMs: number;
  readonly onResult: (result: OutageResult) => void;
};

const timeoutMs = 180_000;
/** The system serves for this long before each outage. */
const settleMs = 3_000;

/**
 * Outages in a row that begin with a member down share that member's absence. All members run again at the end.
 *
 * @throws Error if an acknowledged write is lost, or if the system does not serve even after the remedy
 */
export async function measureOutages(
  system: OutageSystem,
  outages: readonly Outage[],
  { patienceMs, onResult }: Options,
): Promise<void> {
  const writer = startWriter(system.clientUrls);
  try {
    await requireWrite(system, writer);
    for (const [index, outage] of outages.entries()) {
      const needsSuspension = outage.isOneDown && listPositions(system, "down").length === 0;
      const suspensionMs = needsSuspension ? await suspendFollower(system) : null;
      await delay(settleMs);
      await outage.inject(system, await assignRoles(system));
      // On a slow machine, a recovery that is under way must not be taken for waiting.
      const waitMs = outage.reasonToWait === undefined ? timeoutMs : patienceMs;
      const unavailableMs = await writer.timeNextWrite(waitMs);
      const staysDown = unavailableMs !== null && outage.isOneDown && outages[index + 1]?.isOneDown;
      if (!staysDown) await restoreAll(system);
      const remedyMs = unavailableMs === null ? await requireWrite(system, writer) : null;
      await Promise.all(listPositions(system, "running").map(system.ready));
      onResult({
        outage: outage.name,
        subject: system.name,
        members: system.members.length,
        suspensionMs,
        unavailableMs,
        remedyMs,
        checkedWrites: await writer.checkAcknowledged(),
      });
    }
  } finally {
    writer.stop();
  }
}

async function suspendFollower(system: OutageSystem): Promise<number> {
  const { last } = await assignRoles(system);
  await system.signal(last, "SIGKILL");
  const startMs = performance.now();
  await system.waitUntilSuspended(last);
  return performance.now() - startMs;
}

async function assignRoles(system: OutageSystem): Promise<Roles> {
  const running = listPositions(system, "running");
  let leader = -1;
  const hasLeader = await pollUntil(async () => {
    leader = await system.leader();
    return running.includes(leader);
  }, timeoutMs);
  if (!hasLeader) throw new Error(`${system.name} has no leader after ${timeoutMs} ms`);
  const followers = running.filter((position) => position !== leader);
  const [last = Math.max(...followers)] = listPositions(system, "down");
  return { leader, follower: Math.min(...followers), last, running };
}

async function restoreAll(system: OutageSystem): Promise<void> {
  await system.setChainReachable?.(true);
  await Promise.all(listPositions(system, "down").map(system.restart));
}

async function requireWrite({ name }: OutageSystem, writer: Writer): Promise<number> {
  const waitedMs = await writer.timeNextWrite(timeoutMs);
  if (waitedMs !== null) return waitedMs;
  throw new Error(`${name} acknowledged no write in ${timeoutMs} ms, although all members run`);
}

function listPositions({ members }: OutageSystem, state: "running" | "down"): readonly number[] {
  return members.flatMap(({ pid }, position) =>
    (pid() === null) === (state === "down") ? [position] : [],
  );
}
