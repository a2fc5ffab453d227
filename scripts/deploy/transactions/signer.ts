/**
 * Sends transactions with viem, and signs them with `cast`. `cast` opens keystores and talks to hardware wallets
 * itself, so no key passes through this program. `cast` never contacts the chain.
 */

import assert from "node:assert";
import { spawn } from "node:child_process";
import { existsSync, statSync } from "node:fs";
import { text } from "node:stream/consumers";
import type { Account, Hex, TransactionSerializable, TypedDataDefinition } from "viem";
import type { Endpoint } from "../../../node/src/chain/endpoints/rpc.ts";
import type { Address } from "../../deploymentState/deployment.ts";
import { UsageError } from "../../lib/command.ts";
import { deliverTransaction, type Pace } from "../../lib/deliverTransaction.ts";
import { findOrFetchFoundryProgram } from "../../lib/foundry.ts";
import { addGasMargin } from "../../lib/gasLimit.ts";
import { readArgumentFile } from "../../lib/givenFile.ts";
import { withProgress } from "../../lib/progress.ts";
import { printError } from "../../lib/terminal.ts";
import { createViemActions } from "../../lib/viem.ts";
import type { Step } from "../plan/planTypes.ts";
import { openPasswordFile, saveInMemory } from "./keystorePassword.ts";
import { readNonce, takeOver } from "./pendingTransaction.ts";
import { describeTransactionError } from "./refusal.ts";

export type SignerOptions = {
  /** Name of a keystore in Foundry's folder. */
  readonly account?: string;
  /** Path of a keystore. */
  readonly keystore?: string;
  readonly passwordFile?: string;
  readonly ledger: boolean;
  readonly trezor: boolean;
  /** An unlocked account of a development chain. */
  readonly unlocked?: Address;
  /** Sign nothing, and print the calls. */
  readonly calldata: boolean;
};

export type Chain = {
  readonly rpc: Endpoint;
  /** The maximum gas price to bid, in wei per gas. */
  readonly priceMax: bigint;
  readonly pace?: Partial<Pace>;
};

export type Signer = {
  readonly address: Address;
  /**
   * Sends the step and waits until it is mined. Nonces continue from the account's nonce when the signer was opened. So
   * if the chain is read only after opening the signer, a step that another transaction of the account has made
   * outdated is never sent.
   *
   * @throws Error if the transaction is refused or fails
   */
  send(step: Step): Promise<Receipt>;
  /** @param data in the form of `eth_signTypedData_v4` */
  signTyped(data: object): Promise<`0x${string}`>;
};

export type Receipt = {
  readonly hash: string;
  readonly gasUsed: bigint;
  /** Wei per gas. */
  readonly price: bigint;
};

/** @returns null if nobody signs. @throws UsageError; Error if the wallet cannot be used */
export async function openSigner(
  options: SignerOptions,
  { rpc, priceMax, pace = {} }: Chain,
): Promise<Signer | null> {
  const account = await openAccount(options);
  if (account === null) return null;
  const address = account.address.toLowerCase() as Address;
  const viem = createViemActions(rpc);
  let { nonce, pending } = await readNonce(rpc, address);
  const { log = printError } = pace;
  if (pending !== null) log(`warning: ${pending.description}`);
  return {
    address,
    async send(step) {
      const { what: purpose, to, data, value } = step;
      const call = { account: address, to, data, value };
      const gas = addGasMargin(await viem.estimateGas({ ...call, prepare: false }));
      const receipt = await deliverTransaction(rpc, {
        ...pace,
        ...(pending && (await takeOver(pending, step))),
        account,
        purpose,
        priceMax,
        transaction: { to, data, value, gas, nonce },
      });
      nonce += 1;
      pending = null;
      const hash = receipt.transactionHash;
      if (receipt.status !== "success") {
        // The cause may be a transaction that was mined just before this one.
        const reason = await viem.call(call).then(() => "", describeTransactionError);
        throw new Error(`the transaction ${hash} was mined, and failed${reason && `: ${reason}`}`);
      }
      return { hash, gasUsed: receipt.gasUsed, price: receipt.effectiveGasPrice };
    },
    signTyped: (data) => viem.signTypedData({ ...(data as TypedDataDefinition), account }),
  };
}

/** Whether the account is unlocked on this development chain, so that `--unlocked` can use it. */
export async function isUnlocked(rpc: Endpoint, account: Address): Promise<boolean> {
  const accounts = await createViemActions(rpc)
    .getAddresses()
    .catch(() => []);
  return accounts.some((each) => each.toLowerCase() === account);
}

/** Signs texts, which costs nothing and changes no chain. */
export type TextSigner = Pick<Signer, "address"> & { sign(text: string): Promise<string> };

/**
 * @param rpcUrl the chain that holds the account, if it is `unlocked`
 * @returns null if nobody signs. @throws UsageError; Error if the wallet cannot be used
 */
export async function openTextSigner(
  options: SignerOptions,
  rpc: Endpoint | null,
): Promise<TextSigner | null> {
  const account = await openAccount(options);
  if (account === null) return null;
  const address = account.address.toLowerCase() as Address;
  if (account.type === "local") {
    return { address, sign: (message) => account.signMessage({ message }) };
  }
  if (rpc === null) throw new UsageError("--unlocked: expected --rpc as well");
  const viem = createViemActions(rpc);
  return { address, sign: (message) => viem.signMessage({ account, message }) };
}

/**
 * Returns a viem account that is either unlocked on the RPC endpoint or signed for by `cast`; null if there is no
 * signer.
 */
async function openAccount(options: SignerOptions): Promise<Account | null> {
  const wallet = walletArguments(options);
  if (options.unlocked !== undefined) return { type: "json-rpc", address: options.unlocked };
  if (wallet === null) return null;
  const { toAccount } = await import("viem/accounts");
  const { keystore = options.account, passwordFile = "" } = options;
  // `cast` reads these files without a limit, and takes a byte-order mark or a first blank line for text. A pipe must be left to it.
  const [, savedPassword] = [options.keystore, passwordFile].map((file) =>
    file && statSync(file, { throwIfNoEntry: false })?.isFile() ? readArgumentFile(file) : null,
  );
  let input: number | null = null;
  if (keystore !== undefined && passwordFile === "") input = await openPasswordFile(keystore);
  else if (keystore !== undefined && savedPassword != null)
    input = saveInMemory(savedPassword.replace(/^\s*\n/, ""));
  const passwordPath = input === null ? passwordFile : "/dev/stdin";
  const password = keystore && passwordPath ? ["--password-file", passwordPath] : [];
  const signWithCast = async (command: readonly string[], payloadArguments: readonly string[]) =>
    (await cast([...command, ...wallet, ...password, ...payloadArguments], input)) as Hex;
  return toAccount({
    address: (await signWithCast(["wallet", "address"], []).catch((error: Error) =>
      explainPasswordFile(error, options),
    )) as Address,
    signMessage: ({ message }) => signWithCast(["wallet", "sign"], [String(message)]),
    signTypedData: (data) => signWithCast(["wallet", "sign"], ["--data", JSON.stringify(data)]),
    signTransaction: (transaction) => signWithCast(["mktx"], transactionArguments(transaction)),
  });
}

function explainPasswordFile(error: Error, { passwordFile }: SignerOptions): never {
  // `cast` repeats the path, which may be the password by mistake.
  if (passwordFile && !existsSync(passwordFile)) {
    throw new UsageError(
      "--password-file or ETH_PASSWORD: there is no such file; expected the path of a file with the password",
    );
  }
  if (!passwordFile) throw error;
  throw new Error(
    `${error.message}; expected the keystore's password in ${passwordFile}, as UTF-8`,
    { cause: error },
  );
}

/** Passes every field, because `cast` would query a chain for any missing field. */
function transactionArguments(transaction: TransactionSerializable): readonly string[] {
  const { chainId, nonce, gas, maxFeePerGas, maxPriorityFeePerGas, value, to, data } = transaction;
  return [
    ...["--chain", `${chainId}`, "--nonce", `${nonce}`, "--gas-limit", `${gas}`],
    ...["--gas-price", `${maxFeePerGas}`, "--priority-gas-price", `${maxPriorityFeePerGas}`],
    ...["--value", `${value}`, `${to}`, `${data}`],
  ];
}

function walletArguments(options: SignerOptions): readonly string[] | null {
  const { account, keystore, ledger, trezor, unlocked, calldata } = options;
  const signingMethods = { account, keystore, ledger, trezor, unlocked, calldata };
  const chosenOptions = Object.entries(signingMethods).flatMap(([name, method]) =>
    method ? [`--${name}`] : [],
  );
  if (chosenOptions.length > 1)
    throw new UsageError(`${chosenOptions.join(" and ")}: expected one of them`);
  if (ledger) return ["--ledger"];
  if (trezor) return ["--trezor"];
  if (keystore !== undefined) return ["--keystore", keystore];
  return account === undefined ? null : ["--account", account];
}

/**
 * @param input the file descriptor for its standard input; null for that of this process
 * @throws Error with the error output of `cast`
 */
export async function cast(args: readonly string[], input: number | null = null): Promise<string> {
  const inheritedVariables = Object.entries(process.env).filter(
    ([name]) => !/^(ETH|CAST)_/.test(name),
  );
  const env = Object.fromEntries(inheritedVariables);
  const program = await findOrFetchFoundryProgram("cast");
  const child = spawn(program, args, { env, stdio: [input ?? "inherit", "pipe", "pipe"] });
  assert(child.stdout !== null && child.stderr !== null);
  const exited = new Promise<number | null>((resolve, reject) => {
    child.once("error", reject);
    child.once("close", resolve);
  });
  // With the terminal as its input, `cast` may ask for a password or a PIN.
  const [code, stdout, stderr] = await withProgress(
    input === null ? null : "Waiting for cast",
    Promise.all([exited, text(child.stdout), text(child.stderr)]),
  );
  if (code === 0) return stdout.trim();
  // The message of `cast` if it cannot open a terminal for its question.
  if (/\(os error 6\)/.test(stderr)) {
    throw new Error(
      "there is no terminal to ask for the keystore's password: expected --password-file",
    );
  }
  throw new Error(stderr.trim().replace(/^Error: /, "") || `cast exited with code ${code}`);
}
