/** Lost and underpriced transactions of the account that pays for jobs, on a real development chain. */
import { generatePrivateKey } from "viem/accounts";
import { describe, expect, test } from "vitest";
import type { Endpoint } from "../../../../node/src/chain/endpoints/rpc.ts";
import {
  createAccount,
  fundOnDevelopmentChain,
} from "../../../../scripts/optional/jobs/account.ts";
import { usePayments } from "../../lib/payments.ts";

const payments = await usePayments();
const { anvil, chain, current, setBaseFee, countPayments, mine, afterEachSend } = payments;

async function pay(rpc: Endpoint) {
  const account = createAccount(generatePrivateKey(), rpc, payments.pace);
  await fundOnDevelopmentChain(account, chain);
  await setBaseFee(100n);
  await anvil.rpc("evm_setAutomine", [false]);
  return await account.send("pay", { to: current.to, data: "0x", value: 1n });
}

describe("the signer key", () => payments.testSigner(pay));

test("the first attempt counts if it is mined while its replacement is signed", async () => {
  const rpc = afterEachSend(() => setBaseFee(180n));
  const call: Endpoint["call"] = async (method, params) => {
    if (method.startsWith("eth_send") && current.lines.length > 0)
      await setBaseFee(100n).then(mine);
    return await rpc.call(method, params);
  };
  await pay({ ...rpc, call });
  expect(current.lines[1]).toContain("could not be sent again");
  expect(await countPayments()).toBe(1);
});
