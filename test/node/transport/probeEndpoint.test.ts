import type { RequestListener } from "node:http";
import { expect, test } from "vitest";
import { assignRequestId } from "../../../node/src/http/message/requestId.ts";
import type { MemberRecord } from "../../../node/src/runtime/ports.ts";
import { createEndpointProbe, findProbeUrl } from "../../../node/src/transport/probeEndpoint.ts";
import { serveHttp } from "../../support/servers.ts";

async function probeServer(listener: RequestListener, timeoutMs = 60_000): Promise<boolean> {
  const endpoint = await serveHttp(listener);
  const member = { endpoint, peerEndpoint: "127.0.0.1:1" } as MemberRecord;
  return await createEndpointProbe(1)(member, timeoutMs);
}

test.each([
  [200, true],
  [503, true],
  [502, false],
  [504, false],
])("a response with status %i and the request's id counts as reachable: %s", async (status, is) => {
  const reachable = await probeServer((request, response) => {
    assignRequestId(request, response);
    response.writeHead(status).end();
  });
  expect(reachable).toBe(is);
});

test("another server's response, a reset and silence count as unreachable", async () => {
  expect(await probeServer((_request, response) => response.end())).toBe(false);
  expect(await probeServer(({ socket }) => socket.destroy())).toBe(false);
  expect(await probeServer(() => undefined, 50)).toBe(false);
});

test.each([
  ["https://node.example", "peer.example:443", "https://node.example/health"],
  ["http://127.0.0.1:8082", "127.0.0.1:8182", "http://127.0.0.1:8082/health"],
  ["http://127.0.0.1:8082", "node2.mesh:8181", "http://node2.mesh:8080/health"],
  ["https://localhost:8082", "[fd00::2]:8181", "https://[fd00::2]:8080/health"],
  ["http://node.example/admin?x=", "peer.example:443", "http://node.example/health"],
  ["file:///etc", "peer.example:443", undefined],
  ["", "", undefined],
])("a member at %j with the peer address %j is probed at %s", (endpoint, peerEndpoint, url) => {
  expect(findProbeUrl({ endpoint, peerEndpoint }, 8080)?.href).toBe(url);
});
