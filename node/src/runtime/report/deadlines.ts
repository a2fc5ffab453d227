/**
 * The deadlines at which a member stops serving somebody, unless the operator acts or an outage ends.
 *
 * A deadline is listed only while its time is running out, so a healthy member has none. That lets one alert cover a
 * grace period of an hour and one of 15 days.
 */
import { measureGraceLeftMs } from "../contract/chainGrace.ts";
import type { LatestView } from "../contract/contractStatus.ts";

export type Deadline = {
  readonly cause: "chain" | "collateral" | "tcb";
  /** For the chain, `member` or `writes`. For collateral, a model of machines. For the TCB, `member` or an app id. */
  readonly subject: string;
  /** Negative once the deadline has passed. */
  readonly remainingMs: number;
  /** The machines that lack Intel's updates. */
  readonly deviceIds?: readonly string[];
};

type ChainLimits = {
  readonly chainGraceMs: number;
  readonly maxChainLagMs: number | null;
  readonly chainPollMs: number;
};

/** A read that hangs does not fail, so it counts as failed once it is this late. */
const readLateMs = 60_000;

export function listChainDeadlines(
  latest: Pick<LatestView, "readAtMs" | "lastReadAtMs"> | null,
  hasReadFailed: boolean,
  { chainGraceMs, maxChainLagMs, chainPollMs }: ChainLimits,
  nowMs: number,
): readonly Deadline[] {
  if (latest === null) return [];
  if (!hasReadFailed && nowMs - latest.readAtMs <= chainPollMs + readLateMs) return [];
  const remainingMs = measureGraceLeftMs(latest, chainGraceMs, nowMs);
  const member: Deadline = { cause: "chain", subject: "member", remainingMs };
  if (maxChainLagMs === null) return [member];
  const writesMs = latest.readAtMs + maxChainLagMs - nowMs;
  return [member, { cause: "chain", subject: "writes", remainingMs: writesMs }];
}
