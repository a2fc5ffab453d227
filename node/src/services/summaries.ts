/** The routes from which the node's summary collects each service's statistics. */
import type { Summary } from "../framework/summary.ts";

type Deployment = {
  readonly healthy: number;
  readonly waiting: string | null;
  readonly replicas: readonly unknown[];
};
type Machine = { readonly lost: boolean; readonly reason: string | null };

/** Local reads work even while there is no leader, which is when a dashboard is needed most. */
const localReadQuery = "?consistency=local";

export const summaries: readonly Summary[] = [
  { name: "counter", path: `/counter${localReadQuery}` },
  { name: "jobs", path: `/api/v1/jobs/stats/overview${localReadQuery}` },
  { name: "workers", path: `/api/v1/workers/stats/overview${localReadQuery}` },
  { name: "devices", path: `/api/v1/devices/stats/overview${localReadQuery}` },
  {
    name: "deployments",
    path: `/api/v1/deployments${localReadQuery}`,
    aggregate: (items: readonly Deployment[]) => ({
      total: items.length,
      waiting: items.filter(({ waiting }) => waiting !== null).length,
      replicas: items.reduce((sum, { replicas }) => sum + replicas.length, 0),
      healthyReplicas: items.reduce((sum, { healthy }) => sum + healthy, 0),
    }),
  },
  {
    name: "machines",
    path: `/api/v1/machines${localReadQuery}`,
    aggregate: (items: readonly Machine[]) => ({
      total: items.length,
      ready: items.filter(({ lost, reason }) => !lost && reason === null).length,
    }),
  },
  { name: "governance", path: `/api/v1/governance${localReadQuery}` },
  { name: "events", path: `/api/v1/events/summary/stats${localReadQuery}` },
  { name: "privacy", path: "/api/v1/privacy" },
  { name: "benchmark", path: `/api/v1/benchmark${localReadQuery}` },
];
