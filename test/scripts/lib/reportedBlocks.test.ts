import { afterEach, expect, test, vi } from "vitest";
import { type Endpoint, RpcRefusal } from "../../../node/src/chain/endpoints/rpc.ts";
import { lagMsMax } from "../../../scripts/lib/readYourWrites.ts";
import { withReportedBlockRetries } from "../../../scripts/lib/reportedBlocks.ts";

const block = { number: "0x7", hash: `0x${"ab".repeat(32)}` };
afterEach(() => void vi.restoreAllMocks());

/** An endpoint that reports `block` as its newest, but lacks the block of each of the first `misses` reads. */
function createLaggingEndpoint(misses: number, message = "header not found") {
  let reads = 0;
  const call: Endpoint["call"] = async (method, params) => {
    if (method === "eth_blockNumber") return block.number;
    if (params[0] === "latest") return block;
    reads += 1;
    if (method === "eth_getBlockByNumber") return reads > misses ? block : null;
    if (reads > misses) return "0x01";
    throw new RpcRefusal(-32_000, message, null);
  };
  return { rpc: withReportedBlockRetries({ name: "rpc 1", call }), countReads: () => reads };
}

test("a call at a reported block number waits for a machine that has the block", async () => {
  const { rpc } = createLaggingEndpoint(2);
  const number = await rpc.call("eth_blockNumber", []);
  expect(await rpc.call("eth_call", [{}, number])).toBe("0x01");
});

test("a call at a reported block hash waits too", async () => {
  const { rpc } = createLaggingEndpoint(2);
  await rpc.call("eth_getBlockByNumber", ["latest", false]);
  expect(await rpc.call("eth_call", [{}, { blockHash: block.hash }])).toBe("0x01");
});

test("a reported block is fetched again while a machine returns null for it", async () => {
  const { rpc } = createLaggingEndpoint(2);
  const number = await rpc.call("eth_blockNumber", []);
  expect(await rpc.call("eth_getBlockByNumber", [number, true])).toEqual(block);
});

test.each([
  ["a block that was never reported", "0x8", "header not found"],
  ["a tag that the endpoint does not know", "finalized", "finalized block not found"],
  ["state that the endpoint has pruned", block.number, "missing trie node"],
])("a call for %s fails at once", async (_, tag, message) => {
  const { rpc, countReads } = createLaggingEndpoint(Number.POSITIVE_INFINITY, message);
  await rpc.call("eth_blockNumber", []);
  await expect(rpc.call("eth_call", [{}, tag])).rejects.toThrow(message);
  expect(countReads()).toBe(1);
});

test("the retries end if the block stays missing, as after a reorganisation", async () => {
  const { rpc, countReads } = createLaggingEndpoint(Number.POSITIVE_INFINITY);
  vi.spyOn(performance, "now").mockImplementation(() => (countReads() * lagMsMax) / 2);
  const number = await rpc.call("eth_blockNumber", []);
  await expect(rpc.call("eth_call", [{}, number])).rejects.toThrow("header not found");
  expect(countReads()).toBe(3);
});
