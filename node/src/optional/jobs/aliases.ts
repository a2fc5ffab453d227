/** The routes by which clients of earlier systems call this service. */
import type { Alias, AliasChoice, AliasTarget } from "../../framework/alias.ts";
import { schedulerStats, schedulerStatsSchema } from "./aliasResponses.ts";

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

export const aliases: readonly Alias[] = [
  { route: "GET /api/jobs", to: "GET /api/v1/jobs", names: pagingNames },
  { route: "GET /api/jobs/:id", to: "GET /api/v1/jobs/:id" },
  {
    route: "POST /api/jobs/query",
    to: "GET /api/v1/jobs",
    names: { ...pagingNames, renter: "creator", provider: "worker" },
  },
  { route: "PUT /api/jobs/:id/status", by: "status", each: transitions },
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
];
