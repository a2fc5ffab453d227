/** `cast` signs here as it does for a user, on a development chain that holds the account. */

import { spawn } from "node:child_process";
import { writeFile } from "node:fs/promises";
import { text } from "node:stream/consumers";
import { afterAll, beforeAll, expect, onTestFinished, test, vi } from "vitest";
import { createRpcEndpoint, type Endpoint } from "../../../../node/src/chain/endpoints/rpc.ts";
import type { Step } from "../../../../scripts/deploy/plan/planTypes.ts";
import { confirm } from "../../../../scripts/deploy/transactions/confirm.ts";
import { confirmAndSend } from "../../../../scripts/deploy/transactions/confirmAndSend.ts";
import { readNonce, takeOver } from "../../../../scripts/deploy/transactions/pendingTransaction.ts";
import { sendSteps } from "../../../../scripts/deploy/transactions/sendSteps.ts";
import { openSigner, type SignerOptions } from "../../../../scripts/deploy/transactions/signer.ts";
import type { Address } from "../../../../scripts/deploymentState/deployment.ts";
import { importKeystore } from "../../../cluster/deployment/operator.ts";
import { type Anvil, startAnvil } from "../../../support/anvil.ts";
import { temporaryFolder } from "../../../support/folders.ts";
import { patienceMs } from "../../../support/patience.ts";

vi.mock("../../../../scripts/deploy/transactions/confirm.ts");

const gwei = 10n ** 9n;
const wallet: Address = `0x${"a1".repeat(20)}`;
const step: Step = { what: "pay", by: "anyone", to: wallet, data: "0x", value: 1n, gas: 21_000n };
const noSigner = { ledger: false, trezor: false, calldata: false };
let anvil: Anvil;
let account: Address;

beforeAll(async () => {
  anvil = await startAnvil();
  [account] = (await anvil.rpc<readonly Address[]>("eth_accounts")) as readonly [Address];
});
afterAll(() => anvil?.stop());

async function signerAt(priceMax = 10n * gwei, by: Partial<SignerOptions> = { unlocked: account }) {
  const rpc = createRpcEndpoint(anvil.url, 0, patienceMs);
  const signer = await openSigner({ ...noSigner, ...by }, { rpc, priceMax });
  if (signer === null) throw new Error("nobody signs");
  const send = () => sendSteps(rpc, [step], { signer, log: () => undefined }).then(() => "sent");
  return { rpc, signer, send };
}

/** The account of `importKeystore`. */
const secondAccount = async () => (await anvil.rpc<readonly Address[]>("eth_accounts"))[1];

const payMyself = () =>
  anvil.rpc("eth_sendTransaction", [{ from: account, to: account, value: "0x1" }]);

test("another transaction from the account stops a deployment, which can then be resumed", async () => {
  const { send } = await signerAt();
  await payMyself();
  await expect(send()).rejects.toThrow(
    "cannot pay: the account has sent another transaction in the meantime",
  );
  expect(await (await signerAt()).send()).toBe("sent");
});

test("a pending transaction of another program is not replaced without asking", async () => {
  await anvil.rpc("evm_setAutomine", [false]);
  onTestFinished(() => anvil.rpc<void>("evm_setAutomine", [true]));
  await payMyself();
  await expect((await signerAt()).send()).rejects.toThrow(/with nonce \d+ .* another program's/);
  await payMyself();
  await expect(signerAt()).rejects.toThrow(/with nonces \d+ to \d+/);
  await anvil.rpc("evm_mine");
  await signerAt();
});

test("a pending call of the same address with other data does not pass for the step", async () => {
  await anvil.rpc("evm_setAutomine", [false]);
  onTestFinished(async () => {
    await anvil.rpc("evm_mine");
    await anvil.rpc("evm_setAutomine", [true]);
  });
  await anvil.rpc("eth_sendTransaction", [
    { from: account, to: wallet, value: "0x1", data: "0x01" },
  ]);
  await expect((await signerAt()).send()).rejects.toThrow("another program's");
});

const pendingStep = {
  hash: "0x01",
  from: wallet,
  nonce: "0x5",
  to: step.to,
  input: step.data,
  value: "0x1",
  maxFeePerGas: "0x2",
  maxPriorityFeePerGas: "0x1",
};

/** The endpoint refuses every way to find a pending transaction except its pending block. */
async function takeOverFrom(changes: readonly object[]) {
  const transactions = changes.map((change) => ({ ...pendingStep, ...change }));
  const call: Endpoint["call"] = async (method, params) => {
    if (method === "eth_getTransactionCount") return params[1] === "pending" ? "0x6" : "0x5";
    if (method === "eth_getBlockByNumber") return { transactions };
    throw new Error("the method does not exist");
  };
  const { pending } = await readNonce({ name: "rpc 1", call }, wallet);
  return await takeOver(pending ?? expect.fail("nothing is pending"), step);
}

test("the step is followed in a pending block, and not the same call with another sender or nonce", async () => {
  const others = [
    { hash: "0x02", from: account },
    { hash: "0x03", nonce: "0x4" },
  ];
  expect(await takeOverFrom([...others, {}])).toMatchObject({ earlier: { hash: "0x01" } });
});

test("a pending transaction of another program is replaced only if the user agrees on a terminal", async () => {
  const { isTTY } = process.stdin;
  onTestFinished(() => void Object.assign(process.stdin, { isTTY }));
  process.stdin.isTTY = true;
  vi.mocked(confirm).mockResolvedValueOnce(false).mockResolvedValueOnce(true);
  const pending = { description: "one is pending", shown: null };
  await expect(takeOver(pending, step)).rejects.toThrow("another program's");
  expect(await takeOver(pending, step)).toEqual({ replaces: true });
});

test("nothing is sent if the user declines", async () => {
  const { rpc, signer } = await signerAt();
  const readBalance = () => anvil.rpc("eth_getBalance", [wallet, "latest"]);
  const before = await readBalance();
  vi.mocked(confirm).mockResolvedValueOnce(false);
  const result = await confirmAndSend(rpc, [step], { signer, price: 10n * gwei, yes: false }, {});
  expect(result).toMatchObject({ exitCode: 1, text: "Nothing was sent." });
  expect(await readBalance()).toBe(before);
});

test("a transaction that is mined and fails does not count as sent", async () => {
  const real = createRpcEndpoint(anvil.url, 0, patienceMs);
  const to = `0x${"a2".repeat(20)}` as const;
  const call: Endpoint["call"] = async (method, params) => {
    // The receiver begins to revert after the estimate.
    if (method.startsWith("eth_send")) await real.call("anvil_setCode", [to, "0x5f5ffd"]);
    return await real.call(method, params);
  };
  const rpc = { ...real, call };
  const signer = await openSigner(
    { ...noSigner, unlocked: account },
    { rpc, priceMax: 10n * gwei },
  );
  const sending = sendSteps(rpc, [{ ...step, to }], { signer, log: () => undefined });
  await expect(sending).rejects.toThrow("was mined, and failed");
});

test("the gas price bid never exceeds the one that was shown", async () => {
  const { send } = await signerAt(1n);
  await expect(send()).rejects.toThrow(/^cannot pay: .*fee/);
});

test("a keystore signs each transaction as planned, in order", async () => {
  const { options } = await importKeystore(temporaryFolder());
  const [, keystore = "", , passwordFile = ""] = options;
  const { send } = await signerAt(10n * gwei, { keystore, passwordFile });
  expect([await send(), await send()]).toEqual(["sent", "sent"]);
  expect(await anvil.rpc("eth_getBlockByNumber", ["latest", true])).toMatchObject({
    transactions: [{ to: wallet, value: "0x1", nonce: "0x1", maxFeePerGas: "0x1bf08eb00" }],
  });
  await anvil.rpc("eth_sendTransaction", [{ from: await secondAccount(), to: wallet }]);
  await expect(send()).rejects.toThrow(
    "cannot pay: the account has sent another transaction in the meantime",
  );
});

test.each<Partial<SignerOptions>>([
  { account: "operator", ledger: true },
  { unlocked: wallet, calldata: true },
])("the options %j are refused, because only one signer is allowed", async (both) => {
  const chain = { rpc: createRpcEndpoint(anvil.url, 0, patienceMs), priceMax: gwei };
  await expect(openSigner({ ...noSigner, ...both }, chain)).rejects.toThrow(
    / and --\w+: expected one/,
  );
});

test("a keystore without a terminal fails with an error that names --password-file", async () => {
  const { options } = await importKeystore(temporaryFolder());
  const [option = "", path = ""] = options;
  const args = [
    "scripts/main.ts",
    "deploy",
    "--rpc",
    anvil.url,
    option,
    path,
    "--dir",
    temporaryFolder(),
  ];
  // In its own session it has no terminal, whoever runs the test.
  const child = spawn(process.execPath, args, {
    detached: true,
    stdio: ["ignore", "pipe", "pipe"],
  });
  expect(await text(child.stderr)).toMatch(
    /no terminal to ask .*: expected --password-file\nA report .*\n$/,
  );
});

test("a password file may have a byte-order mark and blank lines, and must be UTF-8", async () => {
  const { options } = await importKeystore(temporaryFolder());
  const [, keystore = "", , passwordFile = ""] = options;
  await writeFile(passwordFile, "\ufeff\r\nsecret\r\n\r\n");
  await expect(signerAt(gwei, { keystore, passwordFile })).resolves.toBeDefined();
  for (const password of ["\ufeffsecret", "secret"]) {
    await writeFile(passwordFile, password, "utf16le");
    await expect(signerAt(gwei, { keystore, passwordFile })).rejects.toThrow(
      new RegExp(`${RegExp.escape(passwordFile)}.*UTF-8`),
    );
  }
});

test("a keystore's typed-data signature equals the development chain's signature for the same account", async () => {
  const { options } = await importKeystore(temporaryFolder());
  const [, keystore = "", , passwordFile = ""] = options;
  const ballot = {
    domain: { name: "ClusterGovernor", version: "1", chainId: 31_337, verifyingContract: wallet },
    types: {
      EIP712Domain: [
        { name: "name", type: "string" },
        { name: "version", type: "string" },
        { name: "chainId", type: "uint256" },
        { name: "verifyingContract", type: "address" },
      ],
      Ballot: [
        { name: "proposalId", type: "uint256" },
        { name: "support", type: "uint8" },
        { name: "voter", type: "address" },
        { name: "nonce", type: "uint256" },
      ],
    },
    primaryType: "Ballot",
    message: { proposalId: `${2n ** 256n - 1n}`, support: 1, voter: account, nonce: "0" },
  };
  const rpc = createRpcEndpoint(anvil.url, 0, patienceMs);
  const signedBy = async (by: Partial<SignerOptions>) => {
    const signer = await openSigner({ ...noSigner, ...by }, { rpc, priceMax: gwei });
    return await signer?.signTyped(ballot);
  };
  const signed = await signedBy({ keystore, passwordFile });
  expect(signed).toMatch(/^0x[0-9a-f]{130}$/);
  expect(signed).toBe(await signedBy({ unlocked: (await secondAccount()) as Address }));
});
