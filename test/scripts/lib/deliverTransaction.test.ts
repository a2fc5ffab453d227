/** Lost and underpriced transactions on a real development chain, with each kind of signer. */
import { randomBytes } from "node:crypto";
import * as Hex from "ox/Hex";
import { afterAll, beforeAll, beforeEach, describe, expect, test } from "vitest";
import { createRpcEndpoint, type Endpoint } from "../../../node/src/chain/endpoints/rpc.ts";
import { openOutbox } from "../../../scripts/contracts/outbox.ts";
import { openSigner } from "../../../scripts/deploy/transactions/signer.ts";
import type { Pace } from "../../../scripts/lib/deliverTransaction.ts";
import { createAccount, fundOnDevelopmentChain } from "../../../scripts/optional/jobs/account.ts";
import { importKeystore } from "../../cluster/deployment/operator.ts";
import { type Anvil, startAnvil } from "../../support/anvil.ts";
import { temporaryFolder } from "../../support/folders.ts";
import { patienceMs } from "../../support/patience.ts";

const gwei = 10n ** 9n;
let anvil: Anvil;
let chain: Endpoint;
let unlocked: Hex.Hex;
let to: Hex.Hex;
let lines: string[];

beforeAll(async () => {
  anvil = await startAnvil();
  chain = createRpcEndpoint(anvil.url, 0, patienceMs);
  [unlocked] = await anvil.rpc<[Hex.Hex]>("eth_accounts");
});
afterAll(() => anvil?.stop());
beforeEach(async () => {
  [to, lines] = [Hex.fromBytes(randomBytes(20)), []];
  await anvil.rpc("anvil_dropAllTransactions");
  // The chain suggests the tips of its last block.
  await mine();
  await setBaseFee(100n);
  await anvil.rpc("evm_setAutomine", [true]);
});

const setBaseFee = (fee: bigint) =>
  anvil.rpc("anvil_setNextBlockBaseFeePerGas", [Hex.fromNumber(fee * gwei)]);
const countPayments = async () => Number(await anvil.rpc("eth_getBalance", [to, "latest"]));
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

/** Pays one wei, for at most twice the present gas price. */
async function pay(kind: string, rpc: Endpoint, changes: Partial<Pace> = {}) {
  const pace = { checkEveryMs: 0, log: (line: string) => void lines.push(line), ...changes };
  const call = { to, data: "0x", value: 1n } as const;
  if (kind === "key") {
    const account = createAccount(Hex.fromBytes(randomBytes(32)), rpc, pace);
    await fundOnDevelopmentChain(account, chain);
    await setBaseFee(100n);
    await anvil.rpc("evm_setAutomine", [false]);
    return await account.send("pay", call);
  }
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

describe.for(["unlocked", "keystore", "key"])("the signer %s", (kind) => {
  test("names a lost transaction, and sends the same one again", async () => {
    await pay(kind, afterEachSend(drop, mine));
    const [, hash] = /(0x\w{64}) \(nonce \d+, to pay\) is lost/.exec(`${lines[0]}`) ?? [];
    expect(lines[1]).toMatch(new RegExp(`^Sent it again .*${hash}$`));
    expect(await countPayments()).toBe(1);
  });

  test("replaces an underpriced transaction, within the confirmed price", async () => {
    await pay(
      kind,
      afterEachSend(() => setBaseFee(180n), mine),
    );
    expect(lines[0]).toContain("is underpriced: it bids 151.5 gwei, and gas costs 181 gwei");
    expect(await anvil.rpc("eth_getBlockByNumber", ["latest", true])).toMatchObject({
      transactions: [{ to, maxFeePerGas: Hex.fromNumber(202n * gwei) }],
    });
    expect(await countPayments()).toBe(1);
  });
});

test("a transaction waits while gas costs more than was confirmed", async () => {
  const paying = pay(
    "unlocked",
    afterEachSend(() => setBaseFee(900n)),
  );
  await expect.poll(() => lines.at(-1), { timeout: patienceMs }).toContain("pays at most 202 gwei");
  await setBaseFee(100n);
  await mine();
  await paying;
  expect(await countPayments()).toBe(1);
});

test("the first attempt counts if it is mined while its replacement is signed", async () => {
  const rpc = afterEachSend(() => setBaseFee(180n));
  const call: Endpoint["call"] = async (method, params) => {
    if (method.startsWith("eth_send") && lines.length > 0) await setBaseFee(100n).then(mine);
    return await rpc.call(method, params);
  };
  await pay("key", { ...rpc, call });
  expect(lines[1]).toContain("could not be sent again");
  expect(await countPayments()).toBe(1);
});

test("a later run takes over the underpriced transaction of an earlier one", async () => {
  const rising = afterEachSend(() => setBaseFee(900n));
  await expect(pay("unlocked", rising, { timeoutMs: 0 })).rejects.toThrow("is underpriced");
  await pay("unlocked", afterEachSend(mine));
  expect(lines[0]).toMatch(/has a pending transaction, with nonce \d+ \(0x\w{64}\)/);
  await mine();
  expect(await countPayments()).toBe(1);
});

test("a later run outbids an earlier one's transfer of another amount", async () => {
  await anvil.rpc("evm_setAutomine", [false]);
  const maxFeePerGas = Hex.fromNumber(160n * gwei);
  const fees = { maxFeePerGas, maxPriorityFeePerGas: "0x1" };
  await anvil.rpc("eth_sendTransaction", [{ from: unlocked, to, value: "0x5", ...fees }]);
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
  await outbox.send("pay", { to, value: 1n });
  await outbox.waitUntilMined(patienceMs);
  expect(await countPayments()).toBe(1);
});
