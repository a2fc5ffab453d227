/** Tells the replica whom the contract's owner has permitted a cold start to omit (protocol.md, 10.13). */
import { listObstacles } from "../../consensus/leadership/obstacles.ts";
import type { MemberId } from "../../consensus/state/ids.ts";
import type { Replica } from "../../consensus/state/replica.ts";
import { hasConfirmedLeader } from "../calls/currentLeader.ts";
import { chooseWaitPauseMs } from "../lib/waitPause.ts";
import type { Sweeper } from "../memberTypes.ts";
import type { Chain } from "../ports.ts";
import type { Runner } from "../runner.ts";

const pauseMs = { min: 2_000, max: 120_000 } as const;

/** It reads the contract only while a permit would help, so a healthy cluster sends no further requests. */
export function createPermitMonitor(
  chain: Pick<Chain, "readColdStartPermit" | "readExcusedFormerMembers">,
  { replica, input }: Pick<Runner, "replica" | "input">,
): Sweeper {
  let nextReadMs = 0;
  /** Since when a permit has been needed. Only a leader ends the wait, because the need may come and go before. */
  let sinceMs: number | null = null;

  function report(absent: readonly MemberId[]): void {
    if (absent.join() !== replica().permittedAbsent.join()) input({ kind: "permit-read", absent });
  }

  async function read(): Promise<void> {
    nextReadMs = Number.POSITIVE_INFINITY;
    // An unreachable chain is reported elsewhere, and no cold start can be made without it.
    const [slots, former] = await Promise.all([
      chain.readColdStartPermit().catch(() => []),
      chain.readExcusedFormerMembers().catch(() => []),
    ]);
    const { view, nowMs } = replica();
    sinceMs ??= nowMs;
    nextReadMs = nowMs + chooseWaitPauseMs(nowMs - sinceMs, pauseMs.min, pauseMs.max);
    const members = view?.roster.members ?? [];
    const listed = members.filter(({ slot }) => slots.some((one) => one === slot));
    report([...listed.map(({ id }) => id), ...former]);
  }

  return {
    sweep() {
      if (sinceMs !== null && hasConfirmedLeader(replica())) sinceMs = null;
      if (!needsPermit(replica())) report([]);
      else if (replica().nowMs >= nextReadMs) void read();
    },
  };
}

/**
 * True while a cold start is needed or under way. A member that lags does not know all the members that it waits for,
 * but must report the permit all the same.
 */
export function needsPermit(replica: Replica): boolean {
  const { view, setup } = replica;
  if (view === null || view.mandate === 0 || setup.coldStart === "majority") return false;
  if (hasConfirmedLeader(replica)) return false;
  if (view.coldMandate === view.mandate) return true;
  return listObstacles(replica, view).some(
    (obstacle) =>
      obstacle.kind === "restarts" || (obstacle.kind === "chain" && obstacle.step === "cold-start"),
  );
}
