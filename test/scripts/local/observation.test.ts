import { expect, test } from "vitest";
import { checkHealth } from "../../../scripts/clusterAccess/health.ts";
import { hasStarted, isHealthy as isNodeHealthy } from "../../../scripts/local/node.ts";
import { observeNode } from "../../../scripts/local/observation.ts";
import { serveHttp } from "../../support/servers.ts";
import { leaderStatus } from "../lab/faults/observations.ts";

const running = { number: 1, process: "runs", marks: [] } as const;

test("a leader that does not respond to the first requests is still observed as leading and serving", async () => {
  const requestedPaths = new Set<string | undefined>();
  const url = await serveHttp((request, response) => {
    if (requestedPaths.has(request.url)) response.end(JSON.stringify(leaderStatus(1, 2)));
    requestedPaths.add(request.url);
  });
  expect(await observeNode({ ...running, url })).toMatchObject({
    status: { role: "leader", term: 2 },
    trouble: null,
  });
});

test("the reason why a node does not serve comes from the same response that reported it as unhealthy", async () => {
  let isHealthy = false;
  const url = await serveHttp((request, response) => {
    if (request.url !== "/health" || isHealthy) return void response.end("{}");
    isHealthy = true;
    response.writeHead(503).end(JSON.stringify({ detail: "no active leader is known" }));
  });
  expect((await observeNode({ ...running, url })).trouble).toBe("no active leader is known");
});

test("commands do not wait for a node whose only problem is a failing daemon", async () => {
  const detail = "a daemon keeps failing";
  const url = await serveHttp((_request, response) => {
    response.writeHead(503).end(JSON.stringify({ detail, ready: true }));
  });
  expect(await observeNode({ ...running, url })).toMatchObject({ trouble: null, warning: detail });
  expect(await hasStarted(url)).toBe(true);
  expect(await checkHealth(url)).toBeNull();
  expect(await isNodeHealthy(url)).toBe(false);
});

test("a node with lost values serves, but has a warning with their number", async () => {
  const url = await serveHttp((_request, response) => {
    response.end(JSON.stringify({ ...leaderStatus(1, 2), missingValues: 7 }));
  });
  expect(await observeNode({ ...running, url })).toMatchObject({
    trouble: null,
    warning: expect.stringContaining("lost values: 7"),
  });
});
