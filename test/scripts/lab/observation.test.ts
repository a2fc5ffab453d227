import { expect, test } from "vitest";
import { observeNode } from "../../../scripts/lab/observation.ts";
import { serveHttp } from "../../support/servers.ts";
import { leaderStatus } from "../commands/fault/observations.ts";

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
