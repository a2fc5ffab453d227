/** The state of a node: what it knows about itself so far, and what it waits for. */
import type { BootKey, MemberId } from "../consensus/state/ids.ts";
import type { CallContract } from "../lib/walletSignature.ts";
import type { AdmitAnchoredCall } from "./anchoring/types.ts";
import type { Attestation } from "./api/evidence.ts";
import type { Verdicts } from "./attestation.ts";
import { CallError } from "./calls/calls.ts";
import type { Mandates } from "./contract/mandates.ts";
import { createMemberNames, type MemberNames } from "./contract/memberNames.ts";
import type { NameLookup } from "./contract/nameLookup.ts";
import type { DaemonName } from "./hosting/daemons.ts";
import { type RecentExceptions, type ServiceFailure, trackExceptions } from "./hosting/failures.ts";
import type { MemberServices } from "./hosting/memberServices.ts";
import type { Member } from "./memberTypes.ts";
import type { NodeApi } from "./nodeApi.ts";
import type { Count, Transaction } from "./ports.ts";
import type { Deadline } from "./report/deadlines.ts";
import { createDependencies, type Dependencies } from "./report/dependencies.ts";
import type { ElectionLog } from "./report/electionLog.ts";
import type { OsMismatch } from "./report/osMismatch.ts";
import { createTimingTracker, type TimingTracker } from "./report/timings.ts";
import type { ReadAppSecret } from "./secrets/appSecrets.ts";
import type { SharedSecrets } from "./secrets/sharedSecrets.ts";

export type NodeState = Readonly<Progress> & {
  readonly bootKey: BootKey;
  /** The configured URL; null if it has placeholders. `identity` has it in either case. */
  readonly endpoint: string | null;
  readonly version: string;
  readonly startedMs: number;
  /** The root certificate against which quotes are checked. */
  readonly attestationRoot: "intel" | "other";
  readonly dependencies: Dependencies;
  readonly failingDaemons: Set<DaemonName>;
  readonly exceptions: RecentExceptions;
  readonly names: MemberNames;
  readonly timings: TimingTracker;
};

/** Only `startNode.ts` and `startup/join.ts` have this type. */
export type WritableNodeState = NodeState & Progress;

/** Each of the first five fields is null until its step of the start is complete. They are in the order of the steps. */
type Progress = {
  identity: NodeIdentity | null;
  chain: ChainAccess | null;
  secrets: SecretAccess | null;
  member: Member | null;
  /** Set together with `member`. */
  parts: MemberParts | null;
  /** The cron expression of scheduled backups, and why this member's last attempt or pruning failed. */
  backupSchedule: {
    readonly schedule: string | null;
    readonly failure: string | null;
    readonly pruneFailure: string | null;
  };
  waitingFor: string | null;
  /** Set once only the snapshot keeps the node from starting. */
  hasOpenedSnapshot?: true;
  stopping: boolean;
};

/** What the guest agent has reported. */
export type NodeIdentity = {
  readonly wallet: MemberId;
  readonly instanceId: string;
  readonly endpoint: string;
  readonly composeHash: string;
  /** The measured app-compose.json; null if it is private. */
  readonly appCompose: string | null;
};

export type ChainAccess = {
  readonly chainId: number;
  readonly contract: string;
  readonly callContract: CallContract;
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
};

export type SecretAccess = {
  /** The app epoch of the wallet. */
  readonly appEpoch: number;
  readonly shared: SharedSecrets;
  readonly readAppSecret: ReadAppSecret;
};

/** The parts that run beside the member. */
export type MemberParts = {
  readonly services: MemberServices;
  readonly attestation: {
    /** The results of attesting other boots. */
    readonly verdicts: Pick<Verdicts, "get">;
    /** This boot's proof, for clients. */
    readonly present: (nonce: string | null) => Promise<Attestation>;
    readonly verifyWorkload: NodeApi["admit"];
    /** Why the other members would not accept this boot; null if they would, as far as this node knows. */
    readonly findOwnProblem: () => string | null;
    /** False if the problem is only that the proof could not be judged. */
    readonly isOwnProofRefused: () => boolean;
    readonly chainGraceMs: number;
    readonly listDeadlines: () => readonly Deadline[];
    readonly listOsMismatches: () => readonly OsMismatch[];
  };
  readonly watch: {
    /** Why the last read of the contract failed; null if it succeeded. */
    readonly findProblem: () => string | null;
    /** How the latest mandates began. */
    readonly mandates: Pick<Mandates, "latest">;
    readonly nameLookup: Pick<NameLookup, "isExpected">;
  };
  readonly admitAnchoredCall: AdmitAnchoredCall;
  /** The latest log lines about elections and members. */
  readonly elections: Pick<ElectionLog, "latest">;
  /** The file system of the data directory; null if it does not report its size. */
  readonly getDiskSpace: () => {
    readonly freeBytes: number;
    readonly capacityBytes: number;
  } | null;
};

/** @throws CallError node.unavailable */
export function requireMemberServices({ parts, waitingFor }: NodeState): MemberServices {
  if (parts !== null) return parts.services;
  const reason = `this node waits for ${waitingFor ?? "its start"}`;
  throw new CallError({ code: "node.unavailable", reason }, reason);
}

/** Why the last read of the contract failed; null if it succeeded, or the member has not started. */
export function findChainProblem({ parts }: Pick<NodeState, "parts">): string | null {
  return parts?.watch.findProblem() ?? null;
}

/** Whether the last read of the contract has succeeded. */
export function canReadChain({ member, parts }: NodeState): boolean {
  return findChainProblem({ parts }) === null && member?.chainView()?.isStored !== true;
}

/** Only the leader lists more than exceptions. */
export function listServiceFailures({ member, exceptions }: NodeState): readonly ServiceFailure[] {
  const timers = member?.duties.listFailing("timer") ?? [];
  return [
    ...(member?.duties.listMismatches() ?? []),
    ...timers.map(({ effect, ...group }) => ({ ...group, what: `the timer ${effect}` })),
    ...exceptions.list(),
  ];
}

/** The cluster time, in milliseconds since the Unix epoch. Until the member has started, this is the wall clock. */
export function getClusterTime({ member }: NodeState): number {
  return member === null ? Date.now() : member.clock.nowMs();
}

/** The state of a process that has just started and has not contacted anything yet. */
export function newNodeState(
  self: Pick<NodeState, "bootKey" | "endpoint" | "version" | "startedMs" | "attestationRoot">,
  count: Count = () => undefined,
): WritableNodeState {
  return {
    ...self,
    dependencies: createDependencies(count),
    failingDaemons: new Set(),
    exceptions: trackExceptions(() => performance.now()),
    names: createMemberNames(),
    timings: createTimingTracker(() => performance.now()),
    identity: null,
    chain: null,
    secrets: null,
    member: null,
    parts: null,
    backupSchedule: { schedule: null, failure: null, pruneFailure: null },
    waitingFor: "the guest agent",
    stopping: false,
  };
}
