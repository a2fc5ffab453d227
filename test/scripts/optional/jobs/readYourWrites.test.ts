/** An account on a chain with 200 ms blocks, behind an endpoint that is often a block behind its own receipts. */
import { generatePrivateKey } from "viem/accounts";
import { afterAll, beforeAll, expect, test } from "vitest";
import { createRetryingEndpoint } from "../../../../scripts/lib/patientEndpoint.ts";
import {
  createAccount,
  fundOnDevelopmentChain,
} from "../../../../scripts/optional/jobs/account.ts";
import { type Anvil, startAnvil } from "../../../support/anvil.ts";
import { behindReceipts } from "../../../support/laggingEndpoint.ts";
import { patienceMs } from "../../../support/patience.ts";
import { type RpcProxy, startRpcProxy } from "../../../support/rpcProxy.ts";

let anvil: Anvil;
let proxy: RpcProxy;
beforeAll(async () => {
  anvil = await startAnvil({ blockTime: 0.2 });
  proxy = await startRpcProxy(anvil.url);
  // The lag never ends, so that a slow machine meets it too.
  proxy.tamper(behindReceipts(anvil, Number.POSITIVE_INFINITY));
});
afterAll(() => Promise.all([proxy?.stop(), anvil?.stop()]));

test("an account's consecutive transactions get consecutive nonces, and each is visible at once", async () => {
  const rpc = createRetryingEndpoint(proxy.url, patienceMs);
  const [payer, payee] = [
    createAccount(generatePrivateKey(), rpc),
    createAccount(generatePrivateKey(), rpc),
  ];
  await fundOnDevelopmentChain(payer, rpc);
  for (const total of [1n, 2n, 3n, 4n]) {
    await payer.send("pay", { to: payee.address, data: "0x", value: 1n });
    expect(await payee.balance()).toBe(total);
  }
});
