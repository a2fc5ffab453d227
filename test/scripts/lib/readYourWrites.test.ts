/** Commands on a chain with 200 ms blocks, behind an endpoint that is often a block behind its own receipts. */
import { join } from "node:path";
import { afterAll, beforeAll, expect, onTestFinished, test } from "vitest";
import { lagRetryDelaysMs } from "../../../node/src/chain/endpoints/retries.ts";
import { type Endpoint, RpcRefusal } from "../../../node/src/chain/endpoints/rpc.ts";
import { developmentAccount } from "../../../scripts/contracts/outbox.ts";
import { main as deploy } from "../../../scripts/deploy/main.ts";
import { recordPlaceholderRelease } from "../../../scripts/deploy/rehearse.ts";
import { createRetryingEndpoint } from "../../../scripts/lib/patientEndpoint.ts";
import { withReadYourWrites } from "../../../scripts/lib/readYourWrites.ts";
import { type Anvil, startAnvil } from "../../support/anvil.ts";
import { temporaryFolder } from "../../support/folders.ts";
import { deployKms } from "../../support/kms.ts";
import { behindReceipts } from "../../support/laggingEndpoint.ts";
import { patienceMs } from "../../support/patience.ts";
import { type RpcProxy, startRpcProxy } from "../../support/rpcProxy.ts";

let anvil: Anvil;
let proxy: RpcProxy;
beforeAll(async () => {
  anvil = await startAnvil({ blockTime: 0.2 });
  proxy = await startRpcProxy(anvil.url);
  // The lag never ends, so that a slow machine meets it too.
  proxy.tamper(behindReceipts(anvil, Number.POSITIVE_INFINITY));
});
afterAll(() => Promise.all([proxy?.stop(), anvil?.stop()]));

test("deploy sends all its transactions, although each depends on the previous one", async () => {
  const dir = temporaryFolder();
  const [kms] = await Promise.all([deployKms(anvil), recordPlaceholderRelease(dir, "1.0.0")]);
  const result = await deploy([
    ...["--rpc", proxy.url, "--unlocked", developmentAccount, "--yes"],
    ...["--dir", join(dir, "deployment"), "--record", join(dir, "releases.json")],
    ...["--release", "1.0.0", "--kms", kms.address, "--any-device", "--no-gateway"],
    ...["--os-image", kms.osImageHash],
    `RPC_URLS=${anvil.url}`,
  ]);
  expect(result).toMatchObject({ exitCode: 0, document: { left: [] } });
});

test("a read at the reported block succeeds even if all the quick retries are refused", async () => {
  const lagging = await startRpcProxy(anvil.url);
  onTestFinished(() => lagging.stop());
  let refusalsLeft = lagRetryDelaysMs.length + 1;
  lagging.tamper(async ({ method }, forward) => {
    if (method !== "eth_getCode" || refusalsLeft === 0) return await forward();
    refusalsLeft -= 1;
    const error = { code: -32_000, message: "header not found" };
    return JSON.stringify({ jsonrpc: "2.0", id: 1, error });
  });
  const rpc = createRetryingEndpoint(lagging.url, patienceMs);
  const block = await rpc.call("eth_blockNumber", []);
  expect(await rpc.call("eth_getCode", [developmentAccount, block])).toBe("0x");
  expect(refusalsLeft).toBe(0);
});

test("gas is estimated without a block if the endpoint refuses that parameter", async () => {
  const call: Endpoint["call"] = async (method, params) => {
    if (method === "eth_blockNumber") return "0x7";
    if (method !== "eth_estimateGas") return { blockNumber: "0x7" };
    if (params.length > 1)
      throw new RpcRefusal(-32_602, "too many arguments, want at most 1", null);
    return "0x5208";
  };
  const rpc = withReadYourWrites({ name: "rpc 1", call });
  await rpc.call("eth_getTransactionReceipt", ["0x01"]);
  expect(await rpc.call("eth_estimateGas", [{}])).toBe("0x5208");
});
