/**
 * Sends transactions with viem, and signs them with `cast`. `cast` opens keystores, talks to hardware wallets and
 * prompts for passwords itself, so no key or password passes through this program. `cast` never contacts the chain.
 */
import { spawn } from "node:child_process";
import { statSync } from "node:fs";
import { readFile } from "node:fs/promises";
import { text } from "node:stream/consumers";
import type { Account, Hex, TransactionSerializable, TypedDataDefinition } from "viem";
import type { Endpoint } from "../../../node/src/chain/endpoints/rpc.ts";
import { UsageError } from "../../lib/command.ts";
import { findOrFetchFoundryProgram } from "../../lib/foundry.ts";
import { viemAt, waitForReceipt } from "../../lib/viem.ts";
import type { Address } from "./deployment.ts";
import type { Step } from "./planTypes.ts";
import { describeTransactionError } from "./refusal.ts";

export type SignerOptions = {
  /** Name of a keystore in Foundry's folder. */
  readonly account?: string;
  /** Path of a keystore. */
  readonly keystore?: string;
  readonly passwordFile?: string;
  readonly ledger: boolean;
  readonly trezor: boolean;
  /** An account that a development chain signs for. */
  readonly unlocked?: Address;
  /** Sign nothing, and print the calls. */
  readonly calldata: boolean;
};

export type Chain = {
  readonly rpc: Endpoint;
  /** The most that is bid, in wei per gas. */
  readonly priceMax: bigint;
};

export type Signer = {
  readonly address: Address;
  /**
   * Waits until it is mined. Nonces continue from the account's state when the signer was opened. So if the chain is
   * read only after that, no step is sent that another transaction has made wrong meanwhile.
   *
   * @throws Error if it is refused or fails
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

/** A transaction is never mined if another one has taken its nonce. */
const minedMsMax = 600_000;

/** @returns null if nobody signs. @throws UsageError; Error if the wallet cannot be used */
export async function openSigner(
  options: SignerOptions,
  { rpc, priceMax }: Chain,
): Promise<Signer | null> {
  const account = await openAccount(options);
  if (account === null) return null;
  const address = account.address.toLowerCase() as Address;
  const viem = viemAt(rpc);
  let nonce = await nextNonce(rpc, address);
  return {
    address,
    async send({ to, data, value }) {
      const call = { account: address, to, data, value };
      const gas = await viem.estimateGas({ ...call, prepare: false });
      const bid = { gas, nonce, maxFeePerGas: priceMax };
      const hash = await viem.sendTransaction({ ...call, ...bid, account, chain: null });
      nonce += 1;
      const receipt = await waitForReceipt(rpc, hash, minedMsMax);
      if (receipt === null) {
        throw new Error(`the transaction ${hash} is not mined yet: run this again once it is`);
      }
      if (receipt.status !== "success") {
        // A transaction that was mined before it may be the reason.
        const why = await viem.call(call).then(() => "", describeTransactionError);
        throw new Error(`the transaction ${hash} was mined, and failed${why && `: ${why}`}`);
      }
      return { hash, gasUsed: receipt.gasUsed, price: receipt.effectiveGasPrice };
    },
    signTyped: (data) => viem.signTypedData({ ...(data as TypedDataDefinition), account }),
  };
}

/** Whether this development chain holds the account's key, so that `--unlocked` can have it sign. */
export async function isUnlocked(rpc: Endpoint, account: Address): Promise<boolean> {
  const accounts = await viemAt(rpc)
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
  const viem = viemAt(rpc);
  return { address, sign: (message) => viem.signMessage({ account, message }) };
}

/** @throws Error while the account has transactions that may still be mined: they may be ours */
async function nextNonce(rpc: Endpoint, address: Address): Promise<number> {
  const { getTransactionCount } = viemAt(rpc);
  const mined = await getTransactionCount({ address });
  if ((await getTransactionCount({ address, blockTag: "pending" })) <= mined) return mined;
  throw new Error(
    `${address} has a pending transaction, with nonce ${mined}: run this again once it is mined`,
  );
}

/** One of viem's accounts, for which the chain or `cast` signs; null: nobody signs. */
async function openAccount(options: SignerOptions): Promise<Account | null> {
  const wallet = walletArguments(options);
  if (options.unlocked !== undefined) return { type: "json-rpc", address: options.unlocked };
  if (wallet === null) return null;
  const { toAccount } = await import("viem/accounts");
  const signed = async (command: readonly string[], what: readonly string[]) =>
    (await cast([...command, ...wallet, ...what])) as Hex;
  return toAccount({
    address: (await cast(["wallet", "address", ...wallet]).catch((error: Error) =>
      explainPasswordFile(error, options),
    )) as Address,
    signMessage: ({ message }) => signed(["wallet", "sign"], [String(message)]),
    signTypedData: (data) => signed(["wallet", "sign"], ["--data", JSON.stringify(data)]),
    signTransaction: (transaction) => signed(["mktx"], transactionArguments(transaction)),
  });
}

/** `cast` takes a byte-order mark for a part of the password, and cannot read UTF-16. */
async function explainPasswordFile(error: Error, { passwordFile }: SignerOptions): Promise<never> {
  // A pipe has been read already, and would never end.
  const isFile =
    passwordFile !== undefined && statSync(passwordFile, { throwIfNoEntry: false })?.isFile();
  if (!isFile) throw error;
  const start = (await readFile(passwordFile)).toString("hex", 0, 2);
  if (!/^(efbb|fffe|feff|00..|..00)$/.test(start)) throw error;
  throw new UsageError(
    `--password-file ${passwordFile}: it has a byte-order mark or is UTF-16; expected UTF-8 without the mark`,
  );
}

/** Names every field: `cast` would ask a chain for those that are missing. */
function transactionArguments(transaction: TransactionSerializable): readonly string[] {
  const { chainId, nonce, gas, maxFeePerGas, maxPriorityFeePerGas, value, to, data } = transaction;
  return [
    ...["--chain", `${chainId}`, "--nonce", `${nonce}`, "--gas-limit", `${gas}`],
    ...["--gas-price", `${maxFeePerGas}`, "--priority-gas-price", `${maxPriorityFeePerGas}`],
    ...["--value", `${value}`, `${to}`, `${data}`],
  ];
}

function walletArguments(options: SignerOptions): readonly string[] | null {
  const { account, keystore, passwordFile, ledger, trezor, unlocked, calldata } = options;
  const signingMethods = { account, keystore, ledger, trezor, unlocked, calldata };
  const named = Object.entries(signingMethods).flatMap(([name, method]) =>
    method ? [`--${name}`] : [],
  );
  if (named.length > 1) throw new UsageError(`${named.join(" and ")}: expected one of them`);
  const password = passwordFile === undefined ? [] : ["--password-file", passwordFile];
  if (ledger) return ["--ledger"];
  if (trezor) return ["--trezor"];
  if (keystore !== undefined) return ["--keystore", keystore, ...password];
  return account === undefined ? null : ["--account", account, ...password];
}

/** @throws Error with the error output of `cast` */
export async function cast(args: readonly string[]): Promise<string> {
  const own = Object.entries(process.env).filter(([name]) => !/^(ETH|CAST)_/.test(name));
  const env = Object.fromEntries(own);
  const program = await findOrFetchFoundryProgram("cast");
  const child = spawn(program, args, { env, stdio: ["inherit", "pipe", "pipe"] });
  const ended = new Promise<number | null>((resolve, reject) => {
    child.once("error", reject);
    child.once("close", resolve);
  });
  const [code, out, stderr] = await Promise.all([ended, text(child.stdout), text(child.stderr)]);
  if (code === 0) return out.trim();
  // The message of `cast` if it cannot open a terminal for its question.
  if (/\(os error 6\)/.test(stderr)) {
    throw new Error(
      "there is no terminal to ask for the keystore's password: expected --password-file",
    );
  }
  throw new Error(stderr.trim().replace(/^Error: /, "") || `cast ended with ${code}`);
}
