/** The routes that the adapter serves only for Fog Compute's clients. */
import type { Extension } from "../extension.ts";
import { type Adapter, createPostHandler, createStatusHandler } from "../writes.ts";
import { createDeviceWrites } from "./devices.ts";
import { toFogResponse } from "./responses.ts";

export function createFogExtension(adapter: Adapter): Extension {
  const { market } = adapter.jobContext;
  return {
    writes: {
      ...createDeviceWrites(adapter),
      "POST /api/scheduler/jobs": createPostHandler(adapter),
      "PATCH /api/scheduler/jobs/:id": createStatusHandler(adapter),
      "DELETE /api/scheduler/jobs/:id": createStatusHandler(adapter, "cancelled"),
    },
    addRoutes(app, forward) {
      app.get("/api/idle-compute/devices/:id", (context) => {
        const id = context.req.param("id");
        const address = /^0x[0-9a-f]{40}$/i.test(id) ? id : market.address;
        return forward(context, { path: `/api/idle-compute/devices/${address}` });
      });
      // These requests need no signature.
      app.post("/api/benchmarks/:what{start|stop}", (context) => forward(context));
      app.post("/api/betanet/deploy", (context) => forward(context));
    },
    convertResponse: toFogResponse,
  };
}
