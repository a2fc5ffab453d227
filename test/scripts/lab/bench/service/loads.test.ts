import { createServer } from "node:http";
import { expect, onTestFinished, test } from "vitest";
import { serviceLoads } from "../../../../../scripts/lab/bench/service/loads.ts";
import { listen } from "../../../../../scripts/local/network/peerProxy.ts";

/** Opens a load at a server that gives the same response to every call. */
async function callOnce(name: keyof typeof serviceLoads, status: number, body: object) {
  const server = createServer((_, response) => {
    response.statusCode = status;
    response.setHeader("content-type", "application/json").end(JSON.stringify(body));
  });
  const ended = new AbortController();
  onTestFinished(() => {
    ended.abort();
    server.close();
  });
  const url = `http://127.0.0.1:${await listen(server, "127.0.0.1")}`;
  const chain = { chainId: 1, contract: `0x${"1".repeat(40)}`, rpc: url, endpoints: [] };
  const target = { url, publicUrl: url, size: 1, indexedSize: 1, chain, signal: ended.signal };
  const [call] = await serviceLoads[name].open(target);
  return await call?.();
}

test("a read with the right row counts as one call", async () => {
  expect(await callOnce("single-read", 200, { guest: "0, guest 1" })).toBe(1);
});

test.each(["single-write", "single-read", "client-read", "scan", "stream", "timer"] as const)(
  "the load %s fails a refused call",
  async (name) => {
    await expect(callOnce(name, 409, { guest: "0, guest 1" })).rejects.toThrow("409");
  },
);

test.each(["single-write", "single-read", "client-write", "scan"] as const)(
  "the load %s fails a call with a wrong result",
  async (name) => {
    await expect(callOnce(name, 200, {})).rejects.toThrow("in the response");
  },
);
