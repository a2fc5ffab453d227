/** Payments on a real development chain that loses or underprices them, and the tests that every signer must pass. */
import { randomBytes } from "node:crypto";
import * as Hex from "ox/Hex";
import { afterAll, beforeEach, expect, test } from "vitest";
import { createRpcEndpoint, type Endpoint } from "../../../node/src/chain/endpoints/rpc.ts";
import { startAnvil } from "../../support/anvil.ts";
import { patienceMs } from "../../support/patience.ts";

const gwei = 10n ** 9n;

export async function usePayments() {
  const anvil = await startAnvil();
  const chain = createRpcEndpoint(anvil.url, 0, patienceMs);
  /** Each test has a new payee, and its own log. */
  const current = { to: "0x" as Hex.Hex, lines: [] as string[] };
  const pace = { checkEveryMs: 0, log: (line: string) => void current.lines.push(line) };

  afterAll(() => anvil.stop());
  beforeEach(async () => {
    current.to = Hex.fromBytes(randomBytes(20));
    current.lines = [];
    await anvil.rpc("anvil_dropAllTransactions");
    // The chain suggests the tips of its last block.
    await mine();
    await setBaseFee(100n);
    await anvil.rpc("evm_setAutomine", [true]);
  });

  const setBaseFee = (fee: bigint) =>
    anvil.rpc("anvil_setNextBlockBaseFeePerGas", [Hex.fromNumber(fee * gwei)]);
  const countPayments = async () =>
    Number(await anvil.rpc("eth_getBalance", [current.to, "latest"]));
  const mine = () => anvil.rpc("evm_mine");
  const drop = () => anvil.rpc("anvil_dropAllTransactions");

  /** An endpoint that runs the next of these after each transaction that it accepts. */
  function afterEachSend(...events: (() => Promise<unknown>)[]): Endpoint {
    const call: Endpoint["call"] = async (method, params) => {
      const result = await chain.call(method, params);
      if (method.startsWith("eth_send")) await events.shift()?.();
      return result;
    };
    return { ...chain, call };
  }

  /** @param pay pays one wei, for at most twice the present gas price */
  function testSigner(pay: (rpc: Endpoint) => Promise<unknown>): void {
    test("names a lost transaction, and sends the same one again", async () => {
      await pay(afterEachSend(drop, mine));
      const [, hash] = /(0x\w{64}) \(nonce \d+, to pay\) is lost/.exec(`${current.lines[0]}`) ?? [];
      expect(current.lines[1]).toMatch(new RegExp(`^Sent it again .*${hash}$`));
      expect(await countPayments()).toBe(1);
    });

    test("replaces an underpriced transaction, within the confirmed price", async () => {
      await pay(afterEachSend(() => setBaseFee(180n), mine));
      expect(current.lines[0]).toContain(
        "is underpriced: it bids 151.5 gwei, and gas costs 181 gwei",
      );
      expect(await anvil.rpc("eth_getBlockByNumber", ["latest", true])).toMatchObject({
        transactions: [{ to: current.to, maxFeePerGas: Hex.fromNumber(202n * gwei) }],
      });
      expect(await countPayments()).toBe(1);
    });
  }

  return {
    anvil,
    chain,
    current,
    pace,
    setBaseFee,
    countPayments,
    mine,
    drop,
    afterEachSend,
    testSigner,
  };
}
