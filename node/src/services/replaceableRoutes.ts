/**
 * Routes that 0.2.0 added to the built-in services. A service that was written before may have one of them, so a user's route replaces them. This
 * list does not grow: new routes begin with `/@cluster/`, which a service cannot declare. `{}` stands for a parameter.
 */
export const replaceableRoutes: readonly string[] = [
  "POST /undeploy",
  "GET /api/v1/deployments/{}/output",
  "GET /api/v1/deployments/{}/usage",
  "GET /api/v1/deployments/{}/versions",
  "POST /api/v1/deployments/{}/versions/{}/rollback",
  "DELETE /api/v1/deployments/{}/volumes/{}",
  "GET /api/v1/governance/stats",
  "GET /api/v1/jobs/{}/log",
  "POST /api/v1/jobs/{}/log",
  "GET /api/v1/placement",
  "PUT /api/v1/placement",
  "GET /api/v1/schedules",
  "GET /api/v1/schedules/{}",
  "PUT /api/v1/schedules/{}",
  "DELETE /api/v1/schedules/{}",
  "GET /api/v1/volumes",
  "GET /api/v1/workers/live",
];
