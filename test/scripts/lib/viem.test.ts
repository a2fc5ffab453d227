/** How viem behaves in commands when an endpoint refuses, fails or returns invalid data. */
import { encodeErrorResult, parseAbi } from "viem";
import { expect, test } from "vitest";
import { type Endpoint, RpcRefusal } from "../../../node/src/chain/endpoints/rpc.ts";
import { unreachable } from "../../../node/src/chain/errors.ts";
import { kmsReader } from "../../../scripts/deploymentState/kms.ts";
import { createViemActions, waitForReceipt } from "../../../scripts/lib/viem.ts";

const address = `0x${"a1".repeat(20)}` as const;
const hash = `0x${"b2".repeat(32)}` as const;
const abi = parseAbi([
  "function count() view returns (uint256)",
  "error OffchainLookup(address sender, string[] urls, bytes data, bytes4 callback, bytes extra)",
]);
const overLimit = new RpcRefusal(-32_005, "daily request count exceeded", null);
const reverted = new RpcRefusal(3, "execution reverted", "0x");

/** Returns one response for each call, and throws the responses that are errors. */
function fakeEndpoint(...responses: unknown[]): Endpoint {
  return {
    name: "rpc 1",
    async call() {
      const response = responses.shift();
      if (response instanceof Error) throw response;
      return response;
    },
  };
}

const count = (rpc: Endpoint) =>
  createViemActions(rpc).readContract({ address, abi, functionName: "count" });

test.each([overLimit, reverted, unreachable("no answer in 10 ms")])(
  "the endpoint's own error is thrown without a retry: $message",
  async (error) => {
    await expect(count(fakeEndpoint(error, hash))).rejects.toBe(error);
    await expect(createViemActions(fakeEndpoint(error, "0x1")).getGasPrice()).rejects.toBe(error);
  },
);

test.each([null, "many", {}])(
  "the response %j is rejected with the method's name",
  async (response) => {
    await expect(createViemActions(fakeEndpoint(response)).getGasPrice()).rejects.toThrow(
      "rpc 1: the response to eth_gasPrice cannot be read",
    );
    await expect(count(fakeEndpoint(response))).rejects.toThrow(
      "the response to eth_call cannot be read",
    );
  },
);

test("a contract's request for an off-chain lookup is treated as a revert", async () => {
  const args = [address, ["data:,0x00"], "0x", "0x00000000", "0x"] as const;
  const data = encodeErrorResult({ abi, errorName: "OffchainLookup", args });
  const refusal = Object.assign(new RpcRefusal(3, "execution reverted", data), { data });
  await expect(count(fakeEndpoint(refusal, hash))).rejects.toBe(refusal);
});

test("a rate-limit error is not mistaken for a missing contract function", async () => {
  await expect(kmsReader(fakeEndpoint("0x"), address).root()).rejects.toThrow(
    "is not dstack's KMS",
  );
  await expect(kmsReader(fakeEndpoint(overLimit), address).root()).rejects.toBe(overLimit);
});

test("a receipt is polled despite endpoint errors, until the timeout", async () => {
  const indexing = new RpcRefusal(-32_000, "transaction indexing is in progress", null);
  const rpc = fakeEndpoint(indexing, null, { status: "0x1", logs: [] });
  expect(await waitForReceipt(rpc, hash, 60_000)).toMatchObject({ status: "success" });
  expect(await waitForReceipt(fakeEndpoint(null), hash, 0)).toBeNull();
});
