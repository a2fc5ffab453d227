import { json } from "node:stream/consumers";
import { expect, test } from "vitest";
import { findEndpointProblems } from "../../../../scripts/operations/deploy/nodeEndpoints.ts";
import { serveHttp } from "../../../support/servers.ts";

test("the members' endpoints must take their keys, and be on the cluster's chain", async () => {
  const rpc = await serveHttp(async (request, response) => {
    const { id } = Object(await json(request));
    if (request.url === "/right")
      response.end(JSON.stringify({ jsonrpc: "2.0", id, result: "0x7" }));
    else response.writeHead(401).end();
  });
  const check = async (chainId: number, key: string, despiteSilence: boolean) =>
    (
      await findEndpointProblems(
        { chainId, values: { RPC_URLS: `${rpc}/{key}` } },
        { rpc, despiteSilence },
        [key],
      )
    ).join();
  expect(await check(7, "right", false)).toBe("");
  expect(await check(8, "right", true)).toBe("RPC_URLS: entry 1 is on chain 7; expected chain 8");
  expect(await check(7, "hunter2", false)).toMatch(/^(?!.*hunter2).*members need 1 that work/);
  expect(await check(7, "hunter2", true)).toBe("");
});
