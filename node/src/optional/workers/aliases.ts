/** The routes by which clients of earlier systems call this service. */
import type { Alias, AliasTarget } from "../../framework/alias.ts";
import {
  completedJobs,
  computeNodeSchema,
  providerSchema,
  toComputeNode,
  toProvider,
  vramInMb,
} from "./aliasResponses.ts";

const pagingNames = { offset: "skip" } as const;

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
  { route: "GET /api/nodes", ...providers },
  {
    route: "GET /api/nodes/:address",
    to: "GET /api/v1/workers/:address",
    mapResponse: toProvider,
    returns: providerSchema,
  },
  { route: "POST /api/nodes/query", ...providers },
  { route: "GET /api/reputation/:address", to: "GET /api/v1/workers/:address" },
  {
    route: "GET /api/reputation/:address/jobs",
    // A request with paging parameters gets a page of jobs, and any other gets their number.
    to: "GET /api/v1/workers/:address/jobs",
    fallback: [
      ["skip", "limit"],
      { to: "GET /api/v1/workers/:address", mapResponse: completedJobs },
    ],
  },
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
];
