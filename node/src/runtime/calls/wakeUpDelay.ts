/**
 * A member that was frozen reads each waiting request before it reads that the request's connection has been closed. The client
 * may have repeated the request elsewhere long ago. etcd's Go client releases a lock with a plain deletion, so executing that now
 * could release the lock that the client has taken since.
 *
 * So the first writes after a freeze wait a moment, and those whose clients have gone are dropped.
 */
import { setTimeout as pause } from "node:timers/promises";
import type { Replica } from "../../consensus/state/replica.ts";

/** @returns null unless the member has just woken up */
export type WakeUpDelay = (replica: Pick<Replica, "awakeMs">) => Promise<void> | null;

/** Clients wait longer than this before they give up. */
const freezeMsMin = 500;
/** Closing a connection takes several turns of the event loop, however long each of them is. */
const delay = { turns: 5, turnMs: 4 };

export function createWakeUpDelay(nowMs: () => number): WakeUpDelay {
  let previousFrozenMs: number | null = null;
  let pending: Promise<void> | null = null;

  async function wait(): Promise<void> {
    for (let turn = 0; turn < delay.turns; turn += 1) await pause(delay.turnMs);
    pending = null;
  }

  return ({ awakeMs }) => {
    // It grows only while the replica gets no ticks.
    const frozenMs = nowMs() - awakeMs;
    // The first write cannot tell.
    if (previousFrozenMs === null || frozenMs - previousFrozenMs >= freezeMsMin) pending ??= wait();
    previousFrozenMs = frozenMs;
    return pending;
  };
}
