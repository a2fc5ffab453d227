import * as AbiFunction from "ox/AbiFunction";
import * as Hex from "ox/Hex";
import { expect, onTestFinished, test, vi } from "vitest";
import { membershipAbi } from "../../../node/src/chain/abi/membership.abi.ts";
import {
  createRpcEndpoint,
  type Endpoint,
  RpcRefusal,
} from "../../../node/src/chain/endpoints/rpc.ts";
import { unreachable } from "../../../node/src/chain/errors.ts";
import { withRepeatedViews } from "../../../scripts/connect/repeatedViews.ts";
import type { Address } from "../../../scripts/deploymentState/deployment.ts";
import { readContractFacts } from "../../../scripts/verify/audit/readContractFacts.ts";
import { startAnvil } from "../../support/anvil.ts";
import { deployMembership, transact } from "../../support/membership.ts";
import { patienceMs } from "../../support/patience.ts";

test("a repeated audit takes three calls, and sees what has changed since the last one", async () => {
  const anvil = await startAnvil();
  onTestFinished(() => anvil.stop());
  const [owner = "0x"] = await anvil.rpc<readonly Address[]>("eth_accounts");
  const settings = { kmsRoot: owner, appId: owner, genesisSize: 3 };
  const contract = (await deployMembership(anvil, settings)).contract as Address;
  const query = { contract, kms: undefined, composeHashes: [], osImages: [] };
  const endpoint = createRpcEndpoint(anvil.url, 0, patienceMs);
  const first = withRepeatedViews(endpoint);
  const facts = await readContractFacts([first], query);

  const hash = Hex.padLeft("0xc1");
  const data = AbiFunction.encodeData(membershipAbi, "addComposeHash", [hash]);
  await transact(anvil, { from: owner, to: contract, data });
  const call = vi.spyOn(endpoint, "call");
  const next = await readContractFacts([withRepeatedViews(endpoint, first)], query);
  expect(next).toEqual({ ...facts, composeHashes: [hash] });
  expect(call).toHaveBeenCalledTimes(3);
});

/** Begins a second audit of one view. The endpoint fails all calls with `error`, except that view's own. */
async function repeatView(error: Error) {
  const params = [{ to: `0x${"5f".repeat(20)}`, data: "0x12345678" }, "latest"];
  const call: Endpoint["call"] = async (method, [, block]) =>
    method === "eth_call" && block === "latest" ? "0x01" : await Promise.reject(error);
  const endpoint = { name: "rpc 1", call };
  const first = withRepeatedViews(endpoint);
  await first.call("eth_call", params);
  const second = withRepeatedViews(endpoint, first);
  await new Promise(setImmediate);
  return await second.call("eth_call", params);
}

test("a view gets a call of its own if the combined call is refused, but not if the endpoint is down", async () => {
  expect(await repeatView(new RpcRefusal(-32_000, "out of gas", null))).toBe("0x01");
  await expect(repeatView(unreachable("status 503"))).rejects.toThrow("status 503");
});
