/** Lost and underpriced transactions on a real development chain, with each kind of signer. */
import * as Hex from "ox/Hex";
import { describe, expect, test } from "vitest";
import type { Endpoint } from "../../../node/src/chain/endpoints/rpc.ts";
import { openOutbox } from "../../../scripts/contracts/outbox.ts";
import { openSigner } from "../../../scripts/deploy/transactions/signer.ts";
import type { Pace } from "../../../scripts/lib/deliverTransaction.ts";
import { importKeystore } from "../../cluster/deployment/operator.ts";
import { temporaryFolder } from "../../support/folders.ts";
import { patienceMs } from "../../support/patience.ts";
import { usePayments } from "./payments.ts";

const gwei = 10n ** 9n;
const payments = await usePayments();
const { anvil, current, setBaseFee, countPayments, mine, drop, afterEachSend } = payments;
const [unlocked] = await anvil.rpc<[Hex.Hex]>("eth_accounts");

/** Pays one wei, for at most twice the present gas price. */
async function pay(kind: string, rpc: Endpoint, changes: Partial<Pace> = {}) {
  const pace = { ...payments.pace, ...changes };
  const call = { to: current.to, data: "0x", value: 1n } as const;
  await anvil.rpc("evm_setAutomine", [false]);
  const [, keystore, , passwordFile = ""] =
    kind === "keystore" ? (await importKeystore(temporaryFolder())).options : [];
  const by = keystore === undefined ? { unlocked } : { keystore, passwordFile };
  const priceMax = 2n * BigInt(await anvil.rpc<string>("eth_gasPrice"));
  const signer = await openSigner(
    { ledger: false, trezor: false, calldata: false, ...by },
    { rpc, priceMax, pace },
  );
  return await signer?.send({ ...call, what: "pay", by: "anyone", gas: 21_000n });
}

describe.for(["unlocked", "keystore"])("the signer %s", (kind) => {
  payments.testSigner((rpc) => pay(kind, rpc));
});

test("a transaction waits while gas costs more than was confirmed", async () => {
  const paying = pay(
    "unlocked",
    afterEachSend(() => setBaseFee(900n)),
  );
  await expect
    .poll(() => current.lines.at(-1), { timeout: patienceMs })
    .toContain("pays at most 202 gwei");
  await setBaseFee(100n);
  await mine();
  await paying;
  expect(await countPayments()).toBe(1);
});

test("a later run takes over the underpriced transaction of an earlier one", async () => {
  const rising = afterEachSend(() => setBaseFee(900n));
  await expect(pay("unlocked", rising, { timeoutMs: 0 })).rejects.toThrow("is underpriced");
  await pay("unlocked", afterEachSend(mine));
  expect(current.lines[0]).toMatch(/has a pending transaction, with nonce \d+ \(0x\w{64}\)/);
  await mine();
  expect(await countPayments()).toBe(1);
});

test("a later run outbids an earlier one's transfer of another amount", async () => {
  await anvil.rpc("evm_setAutomine", [false]);
  const maxFeePerGas = Hex.fromNumber(160n * gwei);
  const fees = { maxFeePerGas, maxPriorityFeePerGas: "0x1" };
  await anvil.rpc("eth_sendTransaction", [
    { from: unlocked, to: current.to, value: "0x5", ...fees },
  ]);
  await pay("unlocked", afterEachSend(mine));
  expect(await countPayments()).toBe(1);
});

test("the wait ends if another transaction has taken the nonce", async () => {
  const rival = () => anvil.rpc("eth_sendTransaction", [{ from: unlocked, to: unlocked }]);
  const rpc = afterEachSend(() => drop().then(rival).then(mine));
  await expect(pay("unlocked", rpc)).rejects.toThrow("has lost its nonce");
  expect(await countPayments()).toBe(0);
});

test("the outbox of a development chain sends a lost transaction again", async () => {
  await anvil.rpc("evm_setAutomine", [false]);
  const outbox = await openOutbox(afterEachSend(drop, mine));
  await outbox.send("pay", { to: current.to, value: 1n });
  await outbox.waitUntilMined(patienceMs);
  expect(await countPayments()).toBe(1);
});
