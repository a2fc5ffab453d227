import { afterAll, afterEach, beforeAll, expect, test } from "vitest";
import { listRpcUrls } from "../../../../scripts/clusterAccess/addresses.ts";
import { findBasePort, getChainPort } from "../../../../scripts/clusterAccess/ports.ts";
import {
  type ProviderSet,
  startProviderSet,
} from "../../../../scripts/local/network/providerSet.ts";
import { type Anvil, rpc, startAnvil } from "../../../support/anvil.ts";

let basePort: number;
let chain: Anvil;
let providers: ProviderSet;

beforeAll(async () => {
  basePort = await findBasePort(1);
  chain = await startAnvil({ port: getChainPort(basePort) });
  providers = await startProviderSet(basePort);
});
afterEach(() => providers.heal());
afterAll(() => Promise.all([providers.close(), chain.stop()]));

function getUrl(callers: "members" | "clients"): string {
  return listRpcUrls({ basePort, production: true }, callers)[0] ?? "";
}

test.each([
  ["members", "clients"],
  ["clients", "members"],
] as const)("a provider that fails for the %s serves the %s", async (failed, served) => {
  providers.set(1, "503", failed);
  const request = { method: "POST", body: JSON.stringify({ method: "eth_chainId" }) };
  expect((await fetch(getUrl(failed), request)).status).toBe(503);
  expect(await rpc(getUrl(served), "eth_chainId")).toBe(await chain.rpc("eth_chainId"));
});

test("a stuck provider has no later block or state, until it is healed", async () => {
  const url = getUrl("clients");
  const to = `0x${"12".repeat(20)}`;
  providers.set(1, "stuck");
  const number = await rpc(url, "eth_blockNumber");
  const [from] = await chain.rpc<string[]>("eth_accounts");
  await chain.rpc("eth_sendTransaction", [{ from, to, value: "0x1" }]);
  await chain.rpc("evm_mine");
  const later = await chain.rpc("eth_blockNumber");

  expect(await rpc(url, "eth_getBlockByNumber", ["latest", false])).toMatchObject({ number });
  expect(await rpc(url, "eth_getBlockByNumber", [later, false])).toBeNull();
  expect(await rpc(url, "eth_getBalance", [to, "latest"])).toBe("0x0");
  await expect(rpc(url, "eth_getBalance", [to, later])).rejects.toThrow("header not found");
  providers.heal();
  expect(await rpc(url, "eth_getBalance", [to, "latest"])).toBe("0x1");
});
