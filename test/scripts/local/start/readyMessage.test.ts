import { expect, test } from "vitest";
import { formatReadyMessage } from "../../../../scripts/local/start/readyMessage.ts";

const cluster = {
  nodeUrls: ["http://127.0.0.1:9001", "http://127.0.0.1:9002", "http://127.0.0.1:9003"],
  chainPort: "9545",
  contract: `0x${"5f".repeat(20)}`,
  needsToken: false,
};

test("the ready message has example commands with the published ports", () => {
  const message = formatReadyMessage(cluster);
  expect(message).toContain("curl -X POST http://127.0.0.1:9001/increment\n");
  expect(message).toContain("curl http://127.0.0.1:9002/status\n");
  expect(message).toMatch(/Chain +http:\/\/127\.0\.0\.1:9545\n/);
});

test("the ready message says how to find a chain port that Docker chose", () => {
  const message = formatReadyMessage({ ...cluster, chainPort: "8520-8545" });
  expect(message).toContain("docker compose port chain 8545");
});

test("the ready message adapts to nodes with TLS and authentication", () => {
  const nodeUrls = cluster.nodeUrls.map((url) => url.replace("http", "https"));
  const message = formatReadyMessage({ ...cluster, nodeUrls, needsToken: true });
  expect(message).toContain('curl -k -X POST https://127.0.0.1:9001/increment -H "Authorization');
  // The failure scripts have no token.
  expect(message).not.toContain("scripts/failures");
});
