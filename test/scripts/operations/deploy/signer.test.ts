/** `cast` signs here as it does for a user, on a development chain that holds the account. */
import { spawn } from "node:child_process";
import { writeFile } from "node:fs/promises";
import { text } from "node:stream/consumers";
import { afterAll, beforeAll, expect, onTestFinished, test } from "vitest";
import { createRpcEndpoint } from "../../../../node/src/chain/endpoints/rpc.ts";
import { ballotToSign } from "../../../../node/src/services/governance/ballot.ts";
import type { Address } from "../../../../scripts/operations/deploy/deployment.ts";
import type { Step } from "../../../../scripts/operations/deploy/planTypes.ts";
import { sendSteps } from "../../../../scripts/operations/deploy/sendSteps.ts";
import { openSigner, type SignerOptions } from "../../../../scripts/operations/deploy/signer.ts";
import { importKeystore } from "../../../cluster/deployment/operator.ts";
import { type Anvil, startAnvil } from "../../../support/anvil.ts";
import { temporaryFolder } from "../../../support/folders.ts";
import { patienceMs } from "../../../support/patience.ts";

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
  return { send };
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

test("a password file with a byte-order mark is reported as the cause", async () => {
  const { options } = await importKeystore(temporaryFolder());
  const [, keystore = "", , passwordFile = ""] = options;
  await writeFile(passwordFile, "\ufeffsecret", "utf16le");
  await expect(signerAt(gwei, { keystore, passwordFile })).rejects.toThrow("byte-order mark");
});

test("a keystore's typed-data signature equals the development chain's signature for the same account", async () => {
  const { options } = await importKeystore(temporaryFolder());
  const [, keystore = "", , passwordFile = ""] = options;
  const governor = { chainId: 31_337, governor: wallet };
  const vote = { proposal: `${2n ** 256n - 1n}`, side: "for", voter: account, nonce: "0" } as const;
  const rpc = createRpcEndpoint(anvil.url, 0, patienceMs);
  const signedBy = async (by: Partial<SignerOptions>) => {
    const signer = await openSigner({ ...noSigner, ...by }, { rpc, priceMax: gwei });
    return await signer?.signTyped(ballotToSign(governor, vote));
  };
  const signed = await signedBy({ keystore, passwordFile });
  expect(signed).toMatch(/^0x[0-9a-f]{130}$/);
  expect(signed).toBe(await signedBy({ unlocked: (await secondAccount()) as Address }));
});
