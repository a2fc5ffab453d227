import { createServer } from "node:http";
import { json } from "node:stream/consumers";
import { expect, onTestFinished, test } from "vitest";
import { createRpcEndpoint } from "../../../../node/src/chain/endpoints/rpc.ts";
import { openEndpoints } from "../../../../scripts/local/network/endpoints.ts";
import { listenLocally } from "../../../support/servers.ts";

test("a node's RPC endpoint can be made to exceed its quota, to be still indexing, or to return logs late", async () => {
  const logs = [{ blockTimestamp: "0x54" }, { blockTimestamp: "0x64" }];
  const forwarded: string[] = [];
  const chain = createServer(async (request, response) => {
    const { method, id } = (await json(request)) as { method: string; id: number };
    forwarded.push(method);
    const result = method === "eth_getLogs" ? logs : { timestamp: "0x64" };
    response.end(JSON.stringify({ jsonrpc: "2.0", id, result }));
  });
  const port = await listenLocally(chain);
  const endpoints = await openEndpoints(() => [`http://127.0.0.1:${port}`]);
  onTestFinished(() => endpoints.close());
  const { call } = createRpcEndpoint(endpoints.nodeUrl(1), 0, 30_000);

  endpoints.set(1, "over-limit");
  await expect(call("eth_sendRawTransaction", ["0x"])).rejects.toThrow("daily request count");
  endpoints.set(1, "indexing");
  await expect(call("eth_getTransactionReceipt", ["0x"])).rejects.toThrow("indexing");
  expect(forwarded).toEqual([]);
  endpoints.set(1, "late-logs");
  await call("eth_getBlockByNumber", ["latest", false]);
  expect(await call("eth_getLogs", [{ fromBlock: "0x0" }])).toEqual(logs.slice(0, 1));
  expect(await call("eth_getLogs", [{ blockHash: "0x01" }])).toEqual(logs);
});
