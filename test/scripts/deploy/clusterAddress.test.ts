import { expect, test } from "vitest";
import { formatClusterAddress } from "../../../scripts/deploy/transactions/report.ts";

const deployment = { contract: `0x${"5F".repeat(20)}`, gateway: "gw.example", values: {} } as const;
const line = `Clients can use one address for the cluster: https://${"5f".repeat(20)}-8080s.gw.example`;

test("deploy prints the gateway's address for the app id, and says if health checks are off", () => {
  const values = { HEALTH_FILE: "/run/health/status" };
  expect(formatClusterAddress({ ...deployment, values })).toEqual([line]);
  expect(formatClusterAddress(deployment)).toEqual([
    `${line} (without HEALTH_FILE, it also leads to unhealthy members)`,
  ]);
  expect(formatClusterAddress({ ...deployment, gateway: null })).toEqual([]);
});
