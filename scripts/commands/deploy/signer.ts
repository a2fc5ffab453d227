/**
 * Signs transactions by `cast`. That program holds keystores, speaks with hardware wallets, and asks for passwords
 * itself, so no key and no password ever passes through here.
 */
import { spawn } from "node:child_process";
import { text } from "node:stream/consumers";
import { z } from "zod";
import {
  answerAs,
  type Endpoint,
  hexNumber,
  hexText,
  rpcEndpoint,
  withoutSecrets,
} from "../../../node/src/chain/endpoints/rpc.ts";
import { UsageError } from "../../lib/command.ts";
import { fetchedFoundryProgram } from "../../lib/foundry.ts";
import { readJson } from "../../lib/readJson.ts";
import { hexAnswer } from "../../testbed/chain/outbox.ts";
import type { Address } from "./deployment.ts";
import type { Step } from "./plan.ts";
import { refusalOf } from "./refusal.ts";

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
  readonly rpcUrl: string;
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
const minedWithinS = 600;
const signMsMax = 10_000;

const receiptSchema = z.object({
  status: hexNumber,
  transactionHash: z.string(),
  gasUsed: hexNumber,
  effectiveGasPrice: hexNumber,
});

/** @returns null if nobody signs. @throws UsageError; Error if the wallet cannot be used */
export async function openSigner(
  options: SignerOptions,
  { rpc, rpcUrl, priceMax }: Chain,
): Promise<Signer | null> {
  const wallet = walletArguments(options);
  if (wallet === null) return null;
  const output = options.unlocked ?? (await cast(["wallet", "address", ...wallet], rpcUrl));
  const address = output.toLowerCase() as Address;
  let nonce = await nextNonce(rpc, address);
  return {
    address,
    async send({ to, data, value }) {
      const bid = ["--value", `${value}`, "--nonce", `${nonce}`, "--gas-price", `${priceMax}`];
      const sent = ["send", "--json", "--timeout", `${minedWithinS}`, ...bid, ...wallet];
      const answer = await cast([...sent, to, "--data", data], rpcUrl);
      nonce += 1n;
      const read = readJson(answer, receiptSchema);
      if (!read.ok) throw new Error(`cast's receipt cannot be read: ${read.problem}`);
      const { status, transactionHash: hash, gasUsed, effectiveGasPrice } = read.value;
      if (BigInt(status) !== 1n) {
        const call = { from: address, to, data, value: `0x${value.toString(16)}` };
        // A transaction that was mined before it may be the reason.
        const why = await rpc.call("eth_call", [call, "latest"]).then(() => "", refusalOf);
        throw new Error(`the transaction ${hash} was mined, and failed${why && `: ${why}`}`);
      }
      return { hash, gasUsed: BigInt(gasUsed), price: BigInt(effectiveGasPrice) };
    },
    async signTyped(data) {
      const signed =
        options.unlocked === undefined
          ? await cast(["wallet", "sign", ...wallet, "--data", JSON.stringify(data)])
          : await rpc.call("eth_signTypedData_v4", [address, data]);
      return answerAs(hexText, signed, "the signature") as `0x${string}`;
    },
  };
}

/** Whether this development chain holds the account's key, so that `--unlocked` can have it sign. */
export async function chainSignsFor(rpc: Endpoint, account: Address): Promise<boolean> {
  const accounts = await rpc.call("eth_accounts", []).catch(() => []);
  return Array.isArray(accounts) && accounts.some((each) => `${each}`.toLowerCase() === account);
}

/** Signs texts, which costs nothing and changes no chain. */
export type TextSigner = Pick<Signer, "address"> & { sign(text: string): Promise<string> };

/**
 * @param rpcUrl the chain that holds the account, if it is `unlocked`
 * @returns null if nobody signs. @throws UsageError; Error if the wallet cannot be used
 */
export async function openTextSigner(
  options: SignerOptions,
  rpcUrl: string | null,
): Promise<TextSigner | null> {
  const { unlocked } = options;
  const wallet = walletArguments(options);
  if (wallet === null) return null;
  if (unlocked !== undefined) {
    if (rpcUrl === null) throw new UsageError("--unlocked: expected --rpc as well");
    const rpc = rpcEndpoint(rpcUrl, 0, signMsMax);
    const hex = (text: string) => `0x${Buffer.from(text).toString("hex")}`;
    return {
      address: unlocked,
      sign: async (text) => String(await rpc.call("personal_sign", [hex(text), unlocked])),
    };
  }
  const output = await cast(["wallet", "address", ...wallet]);
  return {
    address: output.toLowerCase() as Address,
    sign: (text) => cast(["wallet", "sign", ...wallet, text]),
  };
}

/** @throws Error while the account has transactions that may still be mined: they may be ours */
async function nextNonce(rpc: Endpoint, address: Address): Promise<bigint> {
  const count = (block: string) => hexAnswer(rpc, "eth_getTransactionCount", [address, block]);
  const mined = await count("latest");
  if ((await count("pending")) <= mined) return mined;
  throw new Error(
    `${address} has a transaction under way, with nonce ${mined}: run this again once it is mined`,
  );
}

function walletArguments(options: SignerOptions): readonly string[] | null {
  const { account, keystore, passwordFile, ledger, trezor, unlocked, calldata } = options;
  const ways = { account, keystore, ledger, trezor, unlocked, calldata };
  const named = Object.entries(ways).flatMap(([name, way]) => (way ? [`--${name}`] : []));
  if (named.length > 1) throw new UsageError(`${named.join(" and ")}: expected one of them`);
  const password = passwordFile === undefined ? [] : ["--password-file", passwordFile];
  if (unlocked !== undefined) return ["--unlocked", "--from", unlocked];
  if (ledger) return ["--ledger"];
  if (trezor) return ["--trezor"];
  if (keystore !== undefined) return ["--keystore", keystore, ...password];
  return account === undefined ? null : ["--account", account, ...password];
}

/**
 * Passes the endpoint in the environment: its URL may hold a key, and everybody can read arguments.
 *
 * @param rpcUrl absent if no chain is asked
 * @throws Error with the error output of `cast`
 */
export async function cast(args: readonly string[], rpcUrl = "http://localhost"): Promise<string> {
  const own = Object.entries(process.env).filter(([name]) => !/^(ETH|CAST)_/.test(name));
  const env = { ...Object.fromEntries(own), ETH_RPC_URL: rpcUrl };
  const program = await fetchedFoundryProgram("cast");
  const child = spawn(program, args, { env, stdio: ["inherit", "pipe", "pipe"] });
  const ended = new Promise<number | null>((resolve, reject) => {
    child.once("error", reject);
    child.once("close", resolve);
  });
  const [code, out, complaint] = await Promise.all([ended, text(child.stdout), text(child.stderr)]);
  if (code === 0) return out.trim();
  // The message of `cast` if it cannot open a terminal for its question.
  if (/\(os error 6\)/.test(complaint)) {
    throw new Error(
      "there is no terminal to ask for the keystore's password: expected --password-file",
    );
  }
  const address = new URL(rpcUrl);
  // `cast` writes the URL in its own way, and any part of it may be a key.
  const bare = complaint.replaceAll(/\b(?:https?|wss?):\/\/[^\s"'<>)]+/gi, address.host);
  const reason = withoutSecrets(bare, address).trim();
  throw new Error(reason.replace(/^Error: /, "") || `cast ended with ${code}`);
}
