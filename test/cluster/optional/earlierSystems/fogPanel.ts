/**
 * The requests that Fog Compute's control panel sends, and the fields that it reads. Its server passes each request on
 * unchanged, to the address in NEXT_PUBLIC_API_URL.
 */
import { expect } from "vitest";

/** The panel formats these without checking them, so null would crash the page. */
const number = expect.toSatisfy(Number.isFinite);
const text = expect.any(String);

const load = {
  throughput: number,
  cpuUsage: number,
  memoryUsage: number,
  networkUtilization: number,
};

/** What each page polls. */
export const pages = {
  home: {
    route: "GET /api/dashboard/stats",
    reads: {
      betanet: {
        mixnodes: number,
        activeConnections: number,
        packetsProcessed: number,
        status: expect.stringMatching(/^(online|degraded|offline)$/),
      },
      bitchat: {
        activePeers: number,
        messagesDelivered: number,
        meshHealth: expect.stringMatching(/^(good|fair|poor)$/),
      },
      benchmarks: { avgLatency: number, ...load },
    },
  },
  benchmarks: {
    route: "GET /api/benchmarks/data",
    reads: { timestamp: number, latency: number, ...load },
  },
  betanet: {
    route: "GET /api/betanet/status",
    reads: {
      health: number,
      mixnodes: Array.from({ length: 3 }, () => ({
        id: text,
        status: text,
        packetsProcessed: number,
        uptime: number,
        latency: number,
        position: { x: number, y: number, z: number },
      })),
    },
  },
};

/** What the home page's buttons send. Without `success`, the panel reports a failure. */
export const buttons = {
  deploy: {
    route: "POST /api/betanet/deploy",
    body: { node_type: "mixnode", region: "us-east" },
    reads: { success: true, nodeId: text },
  },
  benchmark: {
    route: "POST /api/benchmarks/start",
    body: { type: "throughput", duration: 60 },
    reads: { success: true, benchmarkId: text },
  },
};

/** The route as it arrives if the panel's address for the backend ends in /fog. */
export const underPrefix = (route: string): string => route.replace(" /", " /fog/");
