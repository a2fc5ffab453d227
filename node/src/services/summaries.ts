/** Where the figures of each service come from, for the one call that sums up the node. */
import type { Summary } from "../framework/summary.ts";

type Deployment = {
  readonly healthy: number;
  readonly waiting: string | null;
  readonly replicas: readonly unknown[];
};
type Machine = { readonly lost: boolean; readonly reason: string | null };

/** Local reads also answer while there is no leader, when a dashboard is needed most. */
const local = "?consistency=local";

export const summaries: readonly Summary[] = [
  { name: "counter", path: `/counter${local}` },
  { name: "jobs", path: `/api/v1/jobs/stats/overview${local}` },
  { name: "workers", path: `/api/v1/workers/stats/overview${local}` },
  { name: "devices", path: `/api/v1/devices/stats/overview${local}` },
  {
    name: "deployments",
    path: `/api/v1/deployments${local}`,
    sum: (all: readonly Deployment[]) => ({
      total: all.length,
      waiting: all.filter(({ waiting }) => waiting !== null).length,
      replicas: all.reduce((sum, { replicas }) => sum + replicas.length, 0),
      healthyReplicas: all.reduce((sum, { healthy }) => sum + healthy, 0),
    }),
  },
  {
    name: "machines",
    path: `/api/v1/machines${local}`,
    sum: (all: readonly Machine[]) => ({
      total: all.length,
      ready: all.filter(({ lost, reason }) => !lost && reason === null).length,
    }),
  },
  { name: "governance", path: `/api/v1/governance${local}` },
  { name: "events", path: `/api/v1/events/summary/stats${local}` },
  { name: "privacy", path: "/api/v1/privacy" },
  { name: "benchmark", path: `/api/v1/benchmark${local}` },
];
