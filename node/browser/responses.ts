/**
 * The responses that the console reads, derived from the node's own declarations.
 *
 * The console's files import these types in JSDoc comments, so the console needs no build step. This file is outside
 * `src/console/`, because the node serves everything in that folder.
 */
import type { CallsOf, Declared, ResultOf, RoutesOf } from "../client/callTypes.ts";
import type { benchmark } from "../src/optional/benchmark/index.ts";
import type { deployments } from "../src/optional/deployments/index.ts";
import type { governance } from "../src/optional/governance/index.ts";
import type { jobs } from "../src/optional/jobs/index.ts";
import type { workers } from "../src/optional/workers/index.ts";
import type { LogRecord } from "../src/runtime/api/evidence.ts";
import type { LiveReport } from "../src/runtime/api/liveReport.ts";
import type { MemberStatus, NodeStatus, PeerLink } from "../src/runtime/api/status.ts";
import type { EffectsReport } from "../src/runtime/hosting/effectsReport.ts";
import type { ShareReport } from "../src/stateMachine/owners/report.ts";
import type { GrantRecord } from "../src/stateMachine/private/grants.ts";

type Result<Service extends Declared, Route extends RoutesOf<Service>> = ResultOf<
  CallsOf<Service>[Route]
>;

export type Report = LiveReport;
/** Each member's own report, by wallet; null if the member has sent none. */
export type Reports = ReadonlyMap<string, Report | null>;
export type Member = MemberStatus;
export type Status = NodeStatus;
export type Link = PeerLink;
export type Mandate = Report["mandates"][number];
export type Grant = NonNullable<Report["contract"]>["grants"][number];
export type PrivateGrants = GrantRecord & {
  readonly contract: string | null;
  /** As `appId/composeHash`. */
  readonly present: readonly string[];
};
export type PrivateOwner = ShareReport;
export type Measurements = Extract<Member["attested"], { readonly composeHash: unknown }>;

export type Effects = EffectsReport;
export type Effect = Effects["effects"][number];
export type ServiceWallet = Effects["wallets"][number];

export type Benchmarks = Result<typeof benchmark, "GET /api/v1/benchmark">;
export type Deployment = Result<typeof deployments, "GET /api/v1/deployments/:name">;
export type Replica = Deployment["replicas"][number];
export type DeploymentEvent = Result<
  typeof deployments,
  "GET /api/v1/deployments/:name/events"
>[number];
export type Machine = Result<typeof deployments, "GET /api/v1/machines">[number];
export type Governance = Result<typeof governance, "GET /api/v1/governance">;
export type Proposal = Result<typeof governance, "GET /api/v1/governance/proposals">[number];
export type Job = Result<typeof jobs, "GET /api/v1/jobs/:id">;
export type JobEvent = Result<typeof jobs, "GET /api/v1/jobs/:id/events">[number];
export type JobStats = Result<typeof jobs, "GET /api/v1/jobs/stats/overview">;
export type Placement = Result<typeof jobs, "GET /api/v1/placement">;
export type Schedule = Result<typeof jobs, "GET /api/v1/schedules/:name">;
export type JobWorker = Result<typeof workers, "GET /api/v1/workers/:address">;
export type ReputationChange = Result<
  typeof workers,
  "GET /api/v1/workers/:address/reputation-history"
>[number];

/** Transactions that the members have prepared for a wallet to sign. */
export type Prepared = { readonly chainId: number; readonly toSign: readonly object[] };
/** A route in the list at `GET /`. */
export type Route = { readonly method: string; readonly path: string; readonly about: string };

/** etcd's JSON: bytes are in base64, 64-bit numbers are strings, and default values are omitted. */
export type KeyValue = {
  readonly key: string;
  readonly value?: string;
  readonly mod_revision: string;
  readonly version: string;
  readonly lease?: string;
};

export type Permission = {
  readonly permType?: "READ" | "WRITE" | "READWRITE";
  readonly key?: string;
  readonly range_end?: string;
};

export type EtcdResponses = {
  "auth/status": { enabled?: boolean };
  "auth/user/list": { users?: string[] };
  "auth/user/get": { roles?: string[] };
  "auth/role/list": { roles?: string[] };
  "auth/role/get": { perm?: Permission[] };
  "lease/leases": { leases?: { ID: string }[] };
  "lease/timetolive": { TTL?: string; grantedTTL?: string; keys?: string[] };
  "kv/range": { header: { revision: string }; kvs?: KeyValue[]; count?: string };
  "kv/txn": {
    header: { revision: string };
    responses?: { response_range?: { kvs?: KeyValue[] } }[];
  };
  "cluster/member/list": { members: { ID: string; peerURLs: string[] }[] };
  "maintenance/transfer-leadership": object;
};

export type LogEntry = Omit<LogRecord, "content"> & {
  readonly content: {
    readonly author?: string;
    readonly writes?: readonly { put?: string; value?: string; delete?: string }[];
  } | null;
};
