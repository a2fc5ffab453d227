/** The console's data, requested once a second: this node's status, its view of the cluster, and its load. */

import { entryAt } from "../../consensus/state/log.ts";
import type { Replica } from "../../consensus/state/replica.ts";
import { rootRole } from "../../stateMachine/etcd/rights.ts";
import type { Usage } from "../../stateMachine/quota.ts";
import type {
  ContractSummary,
  LiveReport,
  QuotaUsage,
  StorageReport,
  Unanchored,
} from "../api/liveReport.ts";
import type { PeerLink } from "../api/status.ts";
import type { RecentRefusals } from "../calls/monitorRefusals.ts";
import { listServiceFailures, type NodeState } from "../nodeState.ts";
import type { ChainView } from "../ports.ts";
import { memberStatuses, peerStatuses } from "./memberReport.ts";
import { getHealth, getNodeStatus } from "./report.ts";

type NullableField = {
  [Name in keyof LiveReport]-?: null extends LiveReport[Name] ? Name : never;
}[keyof LiveReport];

const absenceReasons: Readonly<Record<NullableField, string>> = {
  members: "the contract has not been read yet",
  peers: "the channels to the others are not open yet",
  contract: "it has not been read yet",
  writesPerSecond: "the rate needs two requests at most five seconds apart",
  unanchored: "this node has not caught up with the others yet",
  loopDelayMs: "it has not been measured yet",
  calls: "they are neither limited nor counted",
  timings: "they are not measured",
  storage: "the member has not started yet",
};

/** The reason for each part that is null. */
export function explainNullFields(
  report: LiveReport,
): Readonly<Partial<Record<NullableField, string>>> {
  const names = Object.keys(absenceReasons) as NullableField[];
  const absent = names.filter((name) => report[name] === null);
  return Object.fromEntries(absent.map((name) => [name, absenceReasons[name]]));
}

export type LiveOptions = {
  readonly nodeState: NodeState;
  readonly nowMs: () => number;
  readonly wallMs: () => number;
  readonly loopDelayMs: () => number | null;
  readonly listRefusals?: () => readonly RecentRefusals[];
};

/** @returns a function that makes the report; all callers get the same rate of writes */
export function createLiveReporter({
  nodeState,
  nowMs,
  wallMs,
  loopDelayMs,
  listRefusals,
}: LiveOptions): () => LiveReport {
  const writesPerSecond = createRate(nowMs);
  return () => {
    const replica = nodeState.member?.runner.replica() ?? null;
    const view = nodeState.member?.chainView()?.view ?? null;
    const peers = peerStatuses(nodeState)?.map(toPeerLink) ?? null;
    const peerWallets = peers?.map(({ wallet }) => wallet) ?? [];
    const mandates = nodeState.parts?.watch.mandates.latest() ?? [];
    const failingEffects = nodeState.member?.duties.listFailing();
    return {
      timeMs: wallMs(),
      status: getNodeStatus(nodeState, nowMs()),
      health: getHealth(nodeState, nowMs()),
      members: memberStatuses(nodeState, nowMs()),
      peers,
      contract: view === null ? null : summarizeContract(view),
      mandates,
      electionEvents: nodeState.parts?.elections.latest() ?? [],
      writesPerSecond: replica?.status === "normal" ? writesPerSecond(replica) : null,
      unanchored: replica?.status === "normal" ? measureUnanchored(replica, view, wallMs()) : null,
      loopDelayMs: loopDelayMs(),
      calls: null,
      ...(listRefusals && { refusals: listRefusals() }),
      timings: nodeState.timings.report(peerWallets, mandates),
      storage: measureStorage(nodeState),
      ...(failingEffects && { failingEffects }),
      serviceFailures: listServiceFailures(nodeState),
    };
  };
}

function measureStorage({ member, parts }: NodeState): StorageReport | null {
  if (member === null) return null;
  const { memory, disk } = member.replicated.usage();
  return {
    memory: toQuotaUsage(memory),
    disk: toQuotaUsage(disk),
    fileSystem: parts?.getDiskSpace() ?? null,
  };
}

function toQuotaUsage({ liveBytes, quotaBytes }: Usage): QuotaUsage {
  return { usedBytes: liveBytes, quotaBytes: Number.isFinite(quotaBytes) ? quotaBytes : null };
}

function toPeerLink({ name, wallet, connected, roundTripMs, lastHeardMs }: PeerLink): PeerLink {
  return { name, wallet, connected, roundTripMs, lastHeardMs };
}

function summarizeContract({ view, members, owner, workloads }: ChainView): ContractSummary {
  const slots = (flag: "departing" | "revoked") =>
    members.filter((member) => member[flag]).map(({ slot }) => slot);
  return {
    leader: members.find(({ id }) => id === view.leader)?.slot ?? null,
    departing: slots("departing"),
    revoked: slots("revoked"),
    confirmed: view.confirmed,
    grants: [{ user: owner, role: rootRole }, ...workloads],
  };
}

/** A shorter time span gives a noisy rate. A longer span means that nobody was polling. */
const [spanMsMin, spanMsMax] = [500, 5_000];

function createRate(nowMs: () => number): (replica: Replica) => number | null {
  let previousSample: { readonly index: number; readonly atMs: number } | null = null;
  let rate: number | null = null;
  return (replica) => {
    const sample = { index: replica.commitIndex, atMs: nowMs() };
    const spanMs = sample.atMs - (previousSample?.atMs ?? Number.NEGATIVE_INFINITY);
    if (spanMs < spanMsMin) return rate;
    rate =
      previousSample === null || spanMs > spanMsMax
        ? null
        : (countCommandsAfter(replica, previousSample.index) * 1_000) / spanMs;
    previousSample = sample;
    return rate;
  };
}

function countCommandsAfter({ log, commitIndex }: Replica, from: number): number {
  let commands = 0;
  for (let index = from + 1; index <= commitIndex; index += 1) {
    // Count compacted entries as commands, since nearly all of them were.
    const entry = entryAt(log, index);
    if (entry === undefined || entry.body.kind === "command") commands += 1;
  }
  return commands;
}

function measureUnanchored(
  { log, commitIndex }: Replica,
  view: ChainView | null,
  wallMs: number,
): Unanchored | null {
  if (view === null) return null;
  const anchorIndex = view.view.anchor?.index ?? 0;
  const entries = Math.max(0, commitIndex - anchorIndex);
  const firstEntry = entryAt(log, anchorIndex + 1);
  if (entries === 0) return { entries, ageMs: 0 };
  return {
    entries,
    ageMs: firstEntry === undefined ? null : Math.max(0, wallMs - firstEntry.timeMs),
  };
}
