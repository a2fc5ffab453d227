/** Transactions whose response is lost, and rate-limited endpoints, in front of a real chain. */

import { afterAll, beforeAll, expect, test } from "vitest";
import {
  createRpcEndpoint,
  type Endpoint,
  RpcRefusal,
} from "../../../node/src/chain/endpoints/rpc.ts";
import { unreachable } from "../../../node/src/chain/errors.ts";
import { withRateLimitRetries } from "../../../scripts/lib/patientEndpoint.ts";
import { sendOnce } from "../../../scripts/lib/sendOnce.ts";
import { type Anvil, startAnvil } from "../../support/anvil.ts";
import { failingAfterSend } from "./failingAfterSend.ts";

let anvil: Anvil;
let rpc: Endpoint;
beforeAll(async () => {
  anvil = await startAnvil();
  rpc = createRpcEndpoint(anvil.url, 0, 30_000);
});
afterAll(() => anvil?.stop());

const lost = unreachable("rpc 1: socket hang up");
const busy = new RpcRefusal(-32_016, "over rate limit", null);

test("a transaction whose outcome is unknown is named in the error, and a rejected transaction stays rejected", async () => {
  const failing = (error: Error): Endpoint => ({
    name: "rpc 1",
    call: async (method) => (method.startsWith("eth_send") ? Promise.reject(error) : null),
  });
  const nonce = new RpcRefusal(-32_003, "nonce too low", null);
  await Promise.all([
    expect(sendOnce(failing(lost), "0x01")).rejects.toThrow(
      /transaction 0x\w{64} may still be mined/,
    ),
    expect(sendOnce(failing(nonce), "0x01")).rejects.toBe(nonce),
  ]);
});

test("a rate-limited call is retried, and the error names the limit and a remedy if the limit persists", async () => {
  const limited = (refusals: number): Endpoint => {
    let calls = 0;
    return { name: "rpc 1", call: async () => (++calls > refusals ? "0x1" : Promise.reject(busy)) };
  };
  expect(await withRateLimitRetries(limited(2), 60_000).call("eth_chainId", [])).toBe("0x1");
  await expect(withRateLimitRetries(limited(1), 0).call("eth_chainId", [])).rejects.toThrow(
    "rpc 1, eth_chainId: still rate-limited after retries (over rate limit); try again later",
  );
});

test("a transaction whose response was lost is found although many blocks have followed it", async () => {
  const [from = ""] = await anvil.rpc<readonly string[]>("eth_accounts");
  const nonce = await anvil.rpc<`0x${string}`>("eth_getTransactionCount", [from, "pending"]);
  const failing = failingAfterSend(rpc, lost);
  const call: Endpoint["call"] = (method, params) =>
    failing.call(method, params).catch(async (error: unknown) => {
      await anvil.rpc("anvil_mine", ["0x18", "0x0"]);
      throw error;
    });
  expect(await sendOnce({ name: "rpc 1", call }, { from, nonce, to: from })).toMatch(/^0x\w{64}$/);
});
