/**
 * Routes that clients of earlier systems use. Each route is an alias for a call of a service or of the node, with the
 * same permissions and errors. A signature covers the call as the client sends it, with the alias's path and field
 * names.
 */
import type { Alias, AliasChoice, AliasTarget } from "../framework/alias.ts";
import {
  circuitsInUse,
  completedJobs,
  computeNodeSchema,
  providerSchema,
  schedulerStats,
  schedulerStatsSchema,
  toComputeNode,
  toProvider,
  vramInMb,
  walletInfo,
} from "./aliasResponses.ts";

const pagingNames = { offset: "skip" } as const;

const updateJobRoute = "PATCH /api/v1/jobs/:id";
const resume: AliasTarget = { to: updateJobRoute, defaults: { paused: false } };

/**
 * Maps each requested job status to the call that sets it. Only a worker sends a fencing token (`fence`). Without one,
 * the request is treated as the creator resuming the job.
 */
const transitions: AliasChoice["each"] = {
  open: { to: "POST /api/v1/jobs/:id/release", fallback: [["fence"], resume] },
  pending: { to: "POST /api/v1/jobs/:id/release", fallback: [["fence"], resume] },
  assigned: { to: "POST /api/v1/jobs/:id/assign" },
  preparing: { to: "POST /api/v1/jobs/:id/claim" },
  running: {
    to: "POST /api/v1/jobs/:id/heartbeat",
    defaults: { state: "running" },
    fallback: [["fence"], resume],
  },
  paused: { to: updateJobRoute, defaults: { paused: true } },
  completed: { to: "POST /api/v1/jobs/:id/complete" },
  submitted: { to: "POST /api/v1/jobs/:id/complete" },
  confirmed: { to: "POST /api/v1/jobs/:id/confirm" },
  disputed: { to: "POST /api/v1/jobs/:id/dispute" },
  cancelled: { to: "POST /api/v1/jobs/:id/cancel" },
  failed: { to: "POST /api/v1/jobs/:id/fail" },
  // Expires the job only if its deadline has passed. Otherwise the job is unchanged, and the response says so.
  expired: { to: "POST /api/v1/jobs/:id/expire" },
};

const allProviders: AliasTarget = {
  to: "GET /api/v1/workers",
  names: { ...pagingNames, minVram: "minVramMb" },
  values: { minVram: { unit: "in GB below 512, else in MB", convert: vramInMb } },
  mapResponse: (workers: readonly never[]) => workers.map(toProvider),
  returns: providerSchema.array(),
};
/** Lists only the workers that are online, unless the client chooses by `activeOnly`. */
const providers: AliasTarget = {
  ...allProviders,
  fallback: [["activeOnly", "active_only"], { ...allProviders, defaults: { onlineOnly: true } }],
};

export const aliases: readonly Alias[] = [
  { route: "GET /wallet-info", to: "GET /status", mapResponse: walletInfo },
  { route: "GET /api/nodes", ...providers },
  {
    route: "GET /api/nodes/:address",
    to: "GET /api/v1/workers/:address",
    mapResponse: toProvider,
    returns: providerSchema,
  },
  { route: "POST /api/nodes/query", ...providers },
  { route: "GET /api/jobs", to: "GET /api/v1/jobs", names: pagingNames },
  { route: "GET /api/jobs/:id", to: "GET /api/v1/jobs/:id" },
  {
    route: "POST /api/jobs/query",
    to: "GET /api/v1/jobs",
    names: { ...pagingNames, renter: "creator", provider: "worker" },
  },
  { route: "PUT /api/jobs/:id/status", by: "status", each: transitions },
  { route: "GET /api/reputation/:address", to: "GET /api/v1/workers/:address" },
  {
    route: "GET /api/reputation/:address/jobs",
    // Earlier releases listed the jobs at this route, so a request with paging parameters still gets a page of jobs.
    to: "GET /api/v1/workers/:address/jobs",
    fallback: [
      ["skip", "limit"],
      { to: "GET /api/v1/workers/:address", mapResponse: completedJobs },
    ],
  },
  {
    route: "GET /api/scheduler/stats",
    to: "GET /api/v1/jobs/stats/overview",
    mapResponse: schedulerStats,
    returns: schedulerStatsSchema,
  },
  { route: "GET /api/scheduler/jobs", to: "GET /api/v1/jobs", names: pagingNames },
  { route: "POST /api/scheduler/jobs", to: "POST /api/v1/jobs" },
  { route: "GET /api/scheduler/jobs/:id", to: "GET /api/v1/jobs/:id" },
  {
    route: "PATCH /api/scheduler/jobs/:id",
    by: "status",
    each: transitions,
    otherwise: { to: updateJobRoute },
  },
  { route: "DELETE /api/scheduler/jobs/:id", to: "POST /api/v1/jobs/:id/cancel" },
  {
    route: "GET /api/scheduler/nodes",
    to: "GET /api/v1/workers",
    names: pagingNames,
    mapResponse: (workers: readonly never[]) => workers.map(toComputeNode),
    returns: computeNodeSchema.array(),
  },
  { route: "GET /api/idle-compute/devices", to: "GET /api/v1/devices", names: pagingNames },
  {
    route: "POST /api/idle-compute/devices",
    to: "POST /api/v1/workers/register",
    defaults: { whenIdle: true },
  },
  { route: "GET /api/idle-compute/devices/:address", to: "GET /api/v1/devices/:address" },
  { route: "DELETE /api/idle-compute/devices/:address", to: "DELETE /api/v1/devices/:address" },
  {
    route: "POST /api/idle-compute/devices/:address/heartbeat",
    to: "POST /api/v1/devices/:address/heartbeat",
  },
  { route: "GET /api/idle-compute/stats", to: "GET /api/v1/devices/stats/overview" },
  { route: "GET /api/tokenomics/stats", to: "GET /api/v1/governance/stats" },
  { route: "GET /api/tokenomics/balance", to: "GET /api/v1/governance/accounts/:address" },
  { route: "GET /api/tokenomics/rewards", to: "GET /api/v1/governance/accounts/:address" },
  { route: "GET /api/tokenomics/proposals", to: "GET /api/v1/governance/proposals" },
  { route: "POST /api/tokenomics/proposals", to: "POST /api/v1/governance/proposals" },
  { route: "POST /api/tokenomics/stake", to: "POST /api/v1/governance/stake" },
  { route: "POST /api/tokenomics/unstake", to: "POST /api/v1/governance/unstake" },
  {
    route: "POST /api/tokenomics/vote",
    to: "POST /api/v1/governance/vote",
    names: { proposalId: "proposal", support: "side" },
  },
  { route: "GET /api/betanet/status", to: "GET /api/v1/privacy/relays" },
  {
    route: "POST /api/betanet/deploy",
    to: "POST /api/v1/privacy/relays",
    defaults: { nodeType: "relay" },
  },
  { route: "GET /api/privacy/stats", to: "GET /api/v1/privacy" },
  {
    route: "GET /api/privacy/circuits",
    to: "GET /api/v1/privacy/circuits",
    mapResponse: circuitsInUse,
  },
  { route: "GET /api/v1/events/blocks/:block", to: "GET /api/v1/events" },
  { route: "GET /api/v1/events/transactions/:transaction", to: "GET /api/v1/events" },
  { route: "GET /api/benchmarks/data", to: "GET /api/v1/benchmark" },
  { route: "POST /api/benchmarks/start", to: "POST /api/v1/benchmark/start" },
  { route: "POST /api/benchmarks/stop", to: "POST /api/v1/benchmark/stop" },
  { route: "GET /api/dashboard/stats", to: "GET /summary" },
  { route: "GET /api/p2p/stats", to: "GET /peers/stats" },
];
