import { once } from "node:events";
import { createServer } from "node:http";
import type { AddressInfo } from "node:net";
import { json } from "node:stream/consumers";
import { expect, onTestFinished, test } from "vitest";
import { rpcEndpoint } from "../../../../node/src/chain/endpoints/rpc.ts";
import { openEndpoints } from "../../../../scripts/testbed/network/endpoints.ts";

test("a node's endpoint can be over its limit, still indexing, or late with logs", async () => {
  const logs = [{ blockNumber: "0x5" }, { blockNumber: "0xa" }];
  const passedOn: string[] = [];
  const chain = createServer(async (request, response) => {
    const { method, id } = (await json(request)) as { method: string; id: number };
    passedOn.push(method);
    const result = method === "eth_getLogs" ? logs : { number: "0xa" };
    response.end(JSON.stringify({ jsonrpc: "2.0", id, result }));
  });
  await once(chain.listen(0, "127.0.0.1"), "listening");
  const { port } = chain.address() as AddressInfo;
  const endpoints = await openEndpoints(() => `http://127.0.0.1:${port}`);
  onTestFinished(async () => {
    await endpoints.close();
    chain.close();
  });
  const { call } = rpcEndpoint(endpoints.urlOf(1), 0, 30_000);

  endpoints.set(1, "over-limit");
  await expect(call("eth_sendRawTransaction", ["0x"])).rejects.toThrow("daily request count");
  endpoints.set(1, "indexing");
  await expect(call("eth_getTransactionReceipt", ["0x"])).rejects.toThrow("indexing");
  expect(passedOn).toEqual([]);
  endpoints.set(1, "late-logs");
  await call("eth_getBlockByNumber", ["latest", false]);
  expect(await call("eth_getLogs", [{ fromBlock: "0x0" }])).toEqual(logs.slice(0, 1));
  expect(await call("eth_getLogs", [{ blockHash: "0x01" }])).toEqual(logs);
});
