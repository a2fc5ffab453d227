/**
 * Routes that clients of earlier systems know. Each stands for one of the services' or the node's own calls, with the
 * same permissions, answers and errors. Fields in snake_case are accepted too. A signature covers the call as it is
 * sent: with this path, and these names.
 */
import type { Alias, Choice } from "../framework/alias.ts";

const paged = { offset: "skip" } as const;

/** The call that changes a job's status, by the requested status. */
const transitions: Choice["each"] = {
  open: { to: "POST /api/v1/jobs/:id/release" },
  assigned: { to: "POST /api/v1/jobs/:id/assign" },
  preparing: { to: "POST /api/v1/jobs/:id/claim" },
  running: { to: "POST /api/v1/jobs/:id/heartbeat", defaults: { state: "running" } },
  completed: { to: "POST /api/v1/jobs/:id/complete" },
  submitted: { to: "POST /api/v1/jobs/:id/complete" },
  confirmed: { to: "POST /api/v1/jobs/:id/confirm" },
  disputed: { to: "POST /api/v1/jobs/:id/dispute" },
  cancelled: { to: "POST /api/v1/jobs/:id/cancel" },
  failed: { to: "POST /api/v1/jobs/:id/fail" },
  // Only if its deadline has passed. Otherwise the job stays as it is, and the answer says so.
  expired: { to: "POST /api/v1/jobs/:id/expire" },
};

export const aliases: readonly Alias[] = [
  { route: "GET /api/nodes", to: "GET /api/v1/workers", names: paged },
  { route: "GET /api/nodes/:address", to: "GET /api/v1/workers/:address" },
  {
    route: "POST /api/nodes/query",
    to: "GET /api/v1/workers",
    names: { ...paged, minVram: "minVramMb" },
  },
  { route: "GET /api/jobs", to: "GET /api/v1/jobs", names: paged },
  { route: "GET /api/jobs/:id", to: "GET /api/v1/jobs/:id" },
  {
    route: "POST /api/jobs/query",
    to: "GET /api/v1/jobs",
    names: { ...paged, renter: "creator", provider: "worker" },
  },
  { route: "PUT /api/jobs/:id/status", by: "status", each: transitions },
  { route: "GET /api/reputation/:address", to: "GET /api/v1/workers/:address" },
  { route: "GET /api/reputation/:address/jobs", to: "GET /api/v1/workers/:address/jobs" },
  { route: "GET /api/scheduler/stats", to: "GET /api/v1/jobs/stats/overview" },
  { route: "GET /api/scheduler/jobs", to: "GET /api/v1/jobs", names: paged },
  { route: "POST /api/scheduler/jobs", to: "POST /api/v1/jobs" },
  { route: "GET /api/scheduler/jobs/:id", to: "GET /api/v1/jobs/:id" },
  { route: "PATCH /api/scheduler/jobs/:id", to: "PATCH /api/v1/jobs/:id" },
  { route: "DELETE /api/scheduler/jobs/:id", to: "POST /api/v1/jobs/:id/cancel" },
  { route: "GET /api/scheduler/nodes", to: "GET /api/v1/workers", names: paged },
  { route: "GET /api/idle-compute/devices", to: "GET /api/v1/devices", names: paged },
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
  { route: "GET /api/tokenomics/stats", to: "GET /api/v1/governance" },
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
  { route: "POST /api/betanet/deploy", to: "POST /api/v1/privacy/relays" },
  { route: "GET /api/privacy/stats", to: "GET /api/v1/privacy" },
  { route: "GET /api/privacy/circuits", to: "GET /api/v1/privacy/circuits" },
  { route: "GET /api/benchmarks/data", to: "GET /api/v1/benchmark" },
  { route: "POST /api/benchmarks/start", to: "POST /api/v1/benchmark/start" },
  { route: "POST /api/benchmarks/stop", to: "POST /api/v1/benchmark/stop" },
  { route: "GET /api/dashboard/stats", to: "GET /summary" },
  { route: "GET /api/p2p/stats", to: "GET /peers/stats" },
];
