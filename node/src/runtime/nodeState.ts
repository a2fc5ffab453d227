/** The state of a node: what it knows about itself so far, and what it waits for. */
import type { BootKey, MemberId } from "../consensus/state/ids.ts";
import type { MemberStreams } from "../framework/streams.ts";
import type { Verdicts } from "./attestation.ts";
import { CallError } from "./calls/calls.ts";
import type { Mandates } from "./contract/mandates.ts";
import { createMemberNames, type MemberNames } from "./contract/memberNames.ts";
import type { NameLookup } from "./contract/nameLookup.ts";
import type { DaemonName } from "./hosting/daemons.ts";
import type { MemberServices } from "./hosting/memberServices.ts";
import type { Member } from "./memberTypes.ts";
import type { Count, Transaction } from "./ports.ts";
import { createDependencies, type Dependencies } from "./report/dependencies.ts";
import type { ElectionLog } from "./report/electionLog.ts";
import type { TimingTracker } from "./report/timings.ts";

/** Filled as the node starts. Only `startNode.ts` and `startup/` write to it. */
export type NodeState = {
  readonly bootKey: BootKey;
  /** null until the ids that fill its placeholders are known. */
  endpoint: string | null;
  readonly version: string;
  readonly startedMs: number;
  identity: { readonly wallet: MemberId; readonly instanceId: string } | null;
  /** The measured app-compose.json, once the guest agent has responded; null if it is private. */
  appCompose?: string | null;
  /** The app epoch of the wallet, once it is known. */
  appEpoch?: number;
  chain: {
    readonly id: number;
    readonly contract: string;
    /** Whether the contract is known to let its owner permit a cold start without some members. */
    readonly hasPermits?: () => boolean;
    /** Whether such a permit is known to be able to name members that the contract has removed. */
    readonly canExcuseFormerMembers?: () => boolean;
    /** Endpoints that differed from a quorum at the last read. */
    readonly disagreeingEndpoints: () => readonly string[];
    readonly funds: {
      /** In the chain's native currency; null if not known yet. */
      readonly balance: () => number | null;
      readonly affordableLeaderChanges: () => number | null;
      /** Why transactions fail, or soon will; null if there is no problem. */
      readonly problem: () => string | null;
      readonly recentTransactions: () => readonly Transaction[];
    };
  } | null;
  /** Why the last read of the contract failed; null if it succeeded. */
  chainProblem: string | null;
  readonly dependencies: Dependencies;
  member: Member | null;
  /** The interface for the services on this member. Available as soon as the member has started. */
  memberServices: MemberServices | null;
  readonly failingDaemons: Set<DaemonName>;
  /** null until there are peers, and on a node that shares no port. */
  streams: MemberStreams | null;
  /** The results of attesting other boots. */
  verdicts: Pick<Verdicts, "get"> | null;
  /** How the latest mandates began. */
  mandates: Pick<Mandates, "latest"> | null;
  readonly names: MemberNames;
  nameLookup: Pick<NameLookup, "isExpected"> | null;
  /** The latest log lines about elections and members. */
  elections: Pick<ElectionLog, "latest"> | null;
  timings: TimingTracker | null;
  /** The file system of the data directory; null if it does not report its size. */
  diskSpace: { readonly freeBytes: number; readonly capacityBytes: number } | null;
  waitingFor: string | null;
  /** Why the other members would not accept this boot; null if they would, as far as this node knows. */
  attestation: string | null;
  /** The root certificate against which quotes are checked. */
  attestationRoot: "intel" | "other" | null;
  /** The cron expression of scheduled backups, and why this member's last attempt or pruning failed. */
  backupSchedule: {
    readonly schedule: string | null;
    readonly failure: string | null;
    readonly pruneFailure: string | null;
  };
  stopping: boolean;
};

/** @throws CallError node.unavailable */
export function requireMemberServices({ memberServices, waitingFor }: NodeState): MemberServices {
  if (memberServices !== null) return memberServices;
  const reason = `this node waits for ${waitingFor ?? "its start"}`;
  throw new CallError({ code: "node.unavailable", reason }, reason);
}

/** The cluster time, in milliseconds since the Unix epoch. Until the member has started, this is the wall clock. */
export function getClusterTime({ member }: NodeState): number {
  return member === null ? Date.now() : member.clock.nowMs();
}

/** The state of a process that has just started and has not contacted anything yet. */
export function newNodeState(
  self: Pick<NodeState, "bootKey" | "endpoint" | "version" | "startedMs">,
  count: Count = () => undefined,
): NodeState {
  return {
    ...self,
    identity: null,
    chain: null,
    chainProblem: null,
    dependencies: createDependencies(count),
    member: null,
    memberServices: null,
    failingDaemons: new Set(),
    streams: null,
    verdicts: null,
    mandates: null,
    names: createMemberNames(),
    nameLookup: null,
    elections: null,
    timings: null,
    diskSpace: null,
    waitingFor: "the guest agent",
    attestation: null,
    attestationRoot: null,
    backupSchedule: { schedule: null, failure: null, pruneFailure: null },
    stopping: false,
  };
}
