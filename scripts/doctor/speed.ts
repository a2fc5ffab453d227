/**
 * Finds out why a cluster is slow, from each member's own recent timings: a slow disk, a slow link, a stalled event
 * loop, or elections without a cause. These are warnings, because the cluster still serves.
 */

import { z } from "zod";
import { listNames } from "../../node/src/runtime/contract/memberNames.ts";
import { type Diagnosis, doubtful, healthy } from "../diagnoses/diagnosis.ts";
import { formatDuration } from "../lib/duration.ts";
import { createNodeClient } from "../verify/node.ts";

/** `diskP99Ms` and `roundTripMs` are also the limits of the alerts DiskSlow and MembersFarApart. */
const limits = {
  diskMedianMs: 100,
  diskP99Ms: 500,
  roundTripMs: 150,
  /** All stalls together. By default, the members vote out a leader that is silent for this long. */
  stalledMs: 1_000,
} as const;

/** Fewer measurements than this do not show that something is slow. */
const countMin = 3;

const latencySchema = z.object({ count: z.number(), medianMs: z.number(), p99Ms: z.number() });

const timingsSchema = z.object({
  isStarting: z.boolean(),
  disk: latencySchema.nullable(),
  roundTrips: z.record(z.string(), latencySchema),
  stalls: z.object({ count: z.number(), totalMs: z.number(), longestMs: z.number() }),
  votedOut: z.array(z.object({ agoMs: z.number(), stallMs: z.number() })),
});

const reportSchema = z.object({
  status: z.object({ node: z.object({ wallet: z.string().nullable() }) }),
  peers: z.array(z.object({ name: z.string(), wallet: z.string() })).nullable(),
  timings: timingsSchema,
  /** Releases before 0.8.0 report none. */
  refusals: z
    .array(z.object({ cause: z.string(), remedy: z.string(), agoMs: z.number() }))
    .optional(),
});

type Timings = z.infer<typeof timingsSchema>;
export type SpeedReport = z.infer<typeof reportSchema>;
type MemberReport = { readonly name: string; readonly report: SpeedReport };
type Link = { readonly from: string; readonly to: string; readonly ms: number };

/** A member that does not respond is left out, because the check of its client endpoint reports that. */
export async function checkSpeed(
  members: readonly { readonly name: string; readonly member: { readonly endpoint: string } }[],
  timeoutMs: number,
): Promise<readonly Diagnosis[]> {
  const reports = members.map(async ({ name, member: { endpoint } }) => {
    const client = createNodeClient(endpoint, timeoutMs);
    const fetched = await client.fetchJson(reportSchema, "/ws/metrics");
    return fetched.kind === "none" ? [] : [{ name, report: fetched.value }];
  });
  return diagnoseSpeed((await Promise.all(reports)).flat());
}

/** A member gets one line for each problem, or else one line with its figures. */
export function diagnoseSpeed(members: readonly MemberReport[]): readonly Diagnosis[] {
  const links = listLinks(members);
  const slowLinks = listSlowLinks(links);
  const speeds = members.flatMap(({ name, report }) => {
    const { timings } = report;
    if (timings.isStarting)
      return [healthy(`${name}: speed`, "not judged yet: it has just started")];
    const warnings = [
      ...checkStalls(name, timings),
      ...checkDisk(name, timings),
      ...checkLinks(name, slowLinks),
      ...checkElections(name, timings),
    ];
    if (warnings.length > 0) return warnings;
    const fastLinks = links.filter((link) => link.from === name && !isSlow(link));
    return [healthy(`${name}: speed`, describeFigures(report, fastLinks))];
  });
  return [...speeds, ...members.flatMap(checkRefusals)];
}

function checkRefusals({ name, report: { refusals = [] } }: MemberReport): readonly Diagnosis[] {
  return refusals.map(({ cause, remedy, agoMs }) => {
    const found = `refused a client ${formatDuration(agoMs / 1_000)} ago, because ${cause}`;
    return doubtful(`${name}: load`, found, `if that continues, ${remedy}`);
  });
}

const loopRemedy =
  "give the node more processor time or memory, and look for `blocked the leader` in its log";

function checkStalls(name: string, { stalls }: Timings): readonly Diagnosis[] {
  const { count, totalMs, longestMs } = stalls;
  if (totalMs <= limits.stalledMs) return [];
  const detail = count === 1 ? "" : ` in ${count} stalls of up to ${formatMs(longestMs)}`;
  const found = `stalled for ${formatMs(totalMs)}${detail} in the last 5 minutes (limit: ${formatMs(limits.stalledMs)})`;
  return [doubtful(`${name}: event loop`, found, loopRemedy)];
}

function checkDisk(name: string, { disk }: Timings): readonly Diagnosis[] {
  if (disk === null || disk.count < countMin) return [];
  const [measure, ms, limitMs] =
    disk.medianMs > limits.diskMedianMs
      ? ["median", disk.medianMs, limits.diskMedianMs]
      : ["p99", disk.p99Ms, limits.diskP99Ms];
  if (ms <= limitMs) return [];
  const found = `syncs took ${formatMs(ms)} (${measure}) in the last minute (limit: ${formatMs(limitMs)})`;
  const remedy = "stop other load on this disk, or move the member to a faster one";
  return [doubtful(`${name}: disk`, found, remedy)];
}

function listLinks(members: readonly MemberReport[]): readonly Link[] {
  const byWallet = new Map(members.map((member) => [member.report.status.node.wallet, member]));
  return members.flatMap(({ name: from, report }) =>
    (report.peers ?? []).flatMap(({ name, wallet }) => {
      const peer = byWallet.get(wallet);
      // A member that is starting responds late, however fast the link is.
      if (report.timings.isStarting || peer?.report.timings.isStarting) return [];
      const ms = findMedianMs(report.timings, wallet);
      return ms === null ? [] : [{ from, to: peer?.name ?? name, ms }];
    }),
  );
}

function findMedianMs({ roundTrips }: Timings, wallet: string): number | null {
  const latency = roundTrips[wallet];
  return latency === undefined || latency.count < countMin ? null : latency.medianMs;
}

const isSlow = ({ ms }: Link): boolean => ms > limits.roundTripMs;

/** Both ends measure a link. It is listed once, from the end with more slow links, which is the likelier cause. */
function listSlowLinks(links: readonly Link[]): readonly Link[] {
  const slow = links.filter(isSlow);
  const countFrom = (name: string) => slow.filter(({ from }) => from === name).length;
  const sorted = slow.toSorted((a, b) => countFrom(b.from) - countFrom(a.from));
  return sorted.filter(
    (link, index) =>
      !sorted.slice(0, index).some(({ from, to }) => from === link.to && to === link.from),
  );
}

function checkLinks(name: string, slowLinks: readonly Link[]): readonly Diagnosis[] {
  const times = slowLinks
    .filter(({ from }) => from === name)
    .toSorted((a, b) => a.to.localeCompare(b.to))
    .map(({ to, ms }) => `${formatMs(ms)} to ${to}`);
  if (times.length === 0) return [];
  const found = `round trips take ${listNames(times)} (limit: ${formatMs(limits.roundTripMs)})`;
  const remedy = "check the network between these hosts, or move the members closer together";
  return [doubtful(`${name}: links`, found, remedy)];
}

function checkElections(name: string, { votedOut }: Timings): readonly Diagnosis[] {
  const last = votedOut.at(-1);
  if (last === undefined) return [];
  const times = votedOut.length === 1 ? "once" : `${votedOut.length} times`;
  const ago = formatDuration(last.agoMs / 1_000);
  const found = `voted out ${times} in the last hour while it was running, most recently ${ago} ago (limit: never)`;
  const remedy =
    last.stallMs > 0
      ? `its event loop stalled for ${formatMs(last.stallMs)} then, so check its processor time, memory, disk and network, or raise SUSPECT_AFTER_MS`
      : "its event loop did not stall then, so check that the others can reach its PEER_ENDPOINT and ENDPOINT, or raise SUSPECT_AFTER_MS";
  return [doubtful(`${name}: elections`, found, remedy)];
}

function describeFigures({ timings }: SpeedReport, links: readonly Link[]): string {
  const longestMs = Math.max(...links.map(({ ms }) => ms));
  const roundTrips = links.length === 0 ? [] : [`round trips up to ${formatMs(longestMs)}`];
  const { disk, stalls } = timings;
  return [
    disk === null ? "no disk writes in the last minute" : `disk syncs ${formatMs(disk.medianMs)}`,
    ...roundTrips,
    stalls.count === 0 ? "no stalls" : `stalled for ${formatMs(stalls.totalMs)}`,
  ].join(", ");
}

function formatMs(ms: number): string {
  if (ms >= 1_000) return `${Number((ms / 1_000).toFixed(1))} s`;
  return `${ms < 10 ? ms.toFixed(1) : Math.round(ms)} ms`;
}
