/** Reads apps' contracts on a real chain, including contracts that misbehave. */
import * as AbiFunction from "ox/AbiFunction";
import { afterAll, expect, test, vi } from "vitest";
import { createVersionStatusReader } from "../../../../node/src/chain/contract/appContract.ts";
import { withCombinedViews } from "../../../../node/src/chain/endpoints/combinedViews.ts";
import { createRpcEndpoint, type Endpoint } from "../../../../node/src/chain/endpoints/rpc.ts";
import { withSharedBlockReads } from "../../../../node/src/chain/endpoints/sharedBlockReads.ts";
import { unreachable } from "../../../../node/src/chain/errors.ts";
import { startAnvil } from "../../../support/anvil.ts";
import { deployAppContract } from "../../../support/appContract.ts";
import { patienceMs } from "../../../support/patience.ts";

const anvil = await startAnvil();
afterAll(() => anvil.stop());
const rpc = createRpcEndpoint(anvil.url, 0, patienceMs);
const composeHash = "c0".repeat(32);
const createReader = (endpoints: readonly Endpoint[], quorum = 1) =>
  createVersionStatusReader({ endpoints, quorum, newestBlockNumber: () => 0n });

const selector = AbiFunction.getSelector("function allowedComposeHashes(bytes32)").slice(2);
/** EVM code that pushes whether the getter was called, and code that returns the top of the stack. */
const isGetter = `5f3560e01c63${selector}14`;
const returnWord = "5f5260205ff3";
const endlessLoop = "5b5f56";

async function install(code: string) {
  const appId = "a1".repeat(20);
  await anvil.rpc("anvil_setCode", [`0x${appId}`, `0x${code}`]);
  await anvil.rpc("evm_mine");
  return { appId, composeHash };
}

test.each([
  ["lists the hash, but refuses in isAppAllowed", "allowed", `${isGetter}${returnWord}`],
  ["lacks the hash, but accepts in isAppAllowed", "notAllowed", `${isGetter}15${returnWord}`],
  ["has no code", "noContract", ""],
  ["reverts", "noContract", "5f5ffd"],
  ["has an invalid opcode", "noContract", "fe"],
  ["returns 2", "noContract", `6002${returnWord}`],
])("a contract that %s gives %s", async (_what, status, code) => {
  expect(await createReader([rpc])(await install(code))).toBe(status);
});

test("a contract that never ends gets a call of its own, with limited gas", async () => {
  const { appId, send } = await deployAppContract(anvil);
  await send("addComposeHash", composeHash);
  const versions = [await install(endlessLoop), { appId, composeHash }];
  const call = vi.fn(rpc.call);
  const read = createReader([withCombinedViews(withSharedBlockReads({ ...rpc, call }))]);
  expect(await Promise.all(versions.map(read))).toEqual(["noContract", "allowed"]);
  const calls = call.mock.calls.flatMap(([method, [first]]) =>
    method === "eth_call" ? first : [],
  );
  expect(calls).toMatchObject(versions.map((each) => ({ to: `0x${each.appId}`, gas: "0x30d40" })));
});

test("one endpoint of three cannot allow a version, and without a quorum there is no result", async () => {
  const version = { appId: (await deployAppContract(anvil)).appId, composeHash };
  const liar: Endpoint = {
    name: "liar",
    call: async (method, params) =>
      method === "eth_call" ? `0x${"1".padStart(64, "0")}` : rpc.call(method, params),
  };
  const down: Endpoint = { name: "down", call: () => Promise.reject(unreachable("it is down")) };
  const read = createReader([liar, rpc, rpc], 2);
  for (const _turn of [1, 2, 3]) expect(await read(version)).toBe("notAllowed");
  await expect(createReader([liar, rpc, down], 2)(version)).rejects.toThrow("disputed");
  await expect(createReader([rpc, down, down], 2)(version)).rejects.toThrow("cannot be reached");
});
