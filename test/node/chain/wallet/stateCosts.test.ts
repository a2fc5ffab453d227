import { expect, onTestFinished, test } from "vitest";
import { createRpcEndpoint, RpcRefusal } from "../../../../node/src/chain/endpoints/rpc.ts";
import {
  assumedStateCosts,
  measureStateCosts,
} from "../../../../node/src/chain/wallet/stateCosts.ts";
import { startAnvil } from "../../../support/anvil.ts";
import { patienceMs } from "../../../support/patience.ts";
import { estimateWithEip8037 } from "../../../support/stateCosts.ts";

test("a chain without EIP-8037 has the assumed costs", async () => {
  const anvil = await startAnvil();
  onTestFinished(() => anvil.stop());
  const rpc = createRpcEndpoint(anvil.url, 0, patienceMs);
  expect(await measureStateCosts(rpc)).toEqual(assumedStateCosts);
});

test("EIP-8037 makes new storage five times as expensive, and code eight times", async () => {
  const call = async (method: string, params: readonly unknown[]) =>
    estimateWithEip8037(method, params);
  expect(await measureStateCosts({ call })).toEqual({
    storageFactor: 5n,
    codeFactor: 8n,
    transferGas: 212_000n,
  });
});

test("an endpoint that reports absurd estimates can raise the factors only to 16", async () => {
  const call = async (_: string, [request]: readonly unknown[]) =>
    Object(request).data === "0x00" ? "0x1" : "0xffffffffff";
  expect(await measureStateCosts({ call })).toMatchObject({ storageFactor: 16n, codeFactor: 16n });
});

test("the costs are unknown on a chain that refuses to create contracts", async () => {
  const call = () => Promise.reject(new RpcRefusal(-32_000, "sender is not allowed", null));
  expect(await measureStateCosts({ call })).toBeNull();
});
