/** The account that pays for jobs, in front of a real chain. */

import { generatePrivateKey } from "viem/accounts";
import { afterAll, beforeAll, expect, test } from "vitest";
import {
  createRpcEndpoint,
  type Endpoint,
  RpcRefusal,
} from "../../../../node/src/chain/endpoints/rpc.ts";
import { unreachable } from "../../../../node/src/chain/errors.ts";
import { createViemActions } from "../../../../scripts/lib/viem.ts";
import {
  createAccount,
  fundOnDevelopmentChain,
} from "../../../../scripts/optional/jobs/account.ts";
import { type Anvil, startAnvil } from "../../../support/anvil.ts";
import { failingAfterSend } from "../../lib/failingAfterSend.ts";

let anvil: Anvil;
let rpc: Endpoint;
beforeAll(async () => {
  anvil = await startAnvil();
  rpc = createRpcEndpoint(anvil.url, 0, 30_000);
});
afterAll(() => anvil?.stop());

const lost = unreachable("rpc 1: socket hang up");
const newAddress = () => createAccount(generatePrivateKey(), rpc).address as `0x${string}`;

test.each([
  lost,
  new RpcRefusal(-32_003, "transaction already imported", null),
  new RpcRefusal(-32_003, "nonce too low", null),
])("an accepted transaction counts as sent despite the error: $message", async (error) => {
  const failing = failingAfterSend(rpc, error);
  const account = createAccount(generatePrivateKey(), failing);
  const to = newAddress();
  await fundOnDevelopmentChain(account, rpc);
  await account.send("pay", { to, data: "0x", value: 1n });

  const { getAddresses, getTransactionCount, getBalance, sendTransaction } =
    createViemActions(failing);
  const [unlocked = to] = await getAddresses();
  const nonce = await getTransactionCount({ address: unlocked });
  await sendTransaction({ account: unlocked, chain: null, to, value: 2n, nonce });
  expect(await getBalance({ address: to })).toBe(3n);
});

test("a call to an address without code is not sent", async () => {
  const account = createAccount(generatePrivateKey(), rpc);
  const to = newAddress();
  await fundOnDevelopmentChain(account, rpc);
  const call = { to, data: "0x12345678", value: 1n } as const;
  await expect(account.send("fund the job", call)).rejects.toThrow(`no contract at ${to}`);
  expect(await createViemActions(rpc).getBalance({ address: to })).toBe(0n);
});
