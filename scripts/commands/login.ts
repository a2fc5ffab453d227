/** `login`: signs in to a cluster's store with a wallet, and prints the token. */
import { type Command, Option } from "commander";
import { z } from "zod";
import { address, dataDirOption, httpUrl, withSigner } from "../lib/arguments.ts";
import { exitCodes, newCommand, type Result, UsageError } from "../lib/command.ts";
import { openTextSigner, type SignerOptions } from "../operations/deploy/signer.ts";
import { findChain } from "../target/find.ts";
import { postPinned } from "../target/request.ts";

type Parsed = Omit<SignerOptions, "calldata"> & {
  readonly rpc?: string;
  readonly pin?: string;
  readonly contract?: string;
  readonly dataDir: string;
};

const signMsMax = 10_000;
const offered = z.object({ message: z.string() });
const accepted = z.object({ token: z.string() });

export function command(): Command {
  const unsigned = newCommand({
    name: "login",
    description:
      "Signs in to a cluster's store with a wallet, and prints the token for an hour. The contract's owner " +
      "is root; any other wallet is the user of its address, as root has added it.",
    notes: "Send the token in the Authorization header of each request.",
    examples: [
      ["login https://node.example --account operator", "with a keystore of Foundry's"],
      ["login http://127.0.0.1:8081 --unlocked 0x…", "as the owner that `start` names"],
    ],
    ends: ["signed in", "refused, or not the node that was meant"],
  }).argument("<url>", "a node's URL, as the contract lists it", httpUrl);
  return withSigner(unsigned, "or has the development chain of --rpc sign")
    .addOption(
      new Option("--rpc <url>", "that chain (default: the local cluster's)").env("ETH_RPC_URL"),
    )
    .addOption(dataDirOption("the local cluster's data directory"))
    .option("--contract <address>", "refuses any other cluster", address)
    .option("--pin <sha256//…>", "the node's TLS key, as `verify` prints it");
}

export async function main(args: readonly string[]): Promise<Result> {
  const login = command().parse(args, { from: "user" });
  const { dataDir, pin = null, contract = "", ...wallet } = login.opts<Parsed>();
  const chainSigns = wallet.unlocked !== undefined;
  const rpc = chainSigns ? await findChain({ ...wallet, dataDir }, signMsMax) : null;
  const url = new URL("/login", login.processedArgs[0] as string);
  const signer = await openTextSigner({ ...wallet, calldata: false }, rpc);
  if (signer === null) throw new UsageError("expected --account, or another way to sign");
  const { message } = offered.parse(await postPinned(url, { address: signer.address }, { pin }));
  expectOwn(message, url, contract);
  const signature = await signer.sign(message);
  const { token } = accepted.parse(await postPinned(url, { message, signature }, { pin }));
  return { exitCode: exitCodes.done, document: { token, user: signer.address }, text: token };
}

/**
 * The node that answers may have got the text from another node, to sign in there.
 *
 * @param contract "": any
 */
function expectOwn(message: string, { host, origin }: URL, contract: string): void {
  const isOwn =
    message.startsWith(`${host} wants you to sign in with your Ethereum account:\n`) &&
    message.includes(`\nURI: ${origin}\n`);
  if (!isOwn) {
    const [uri = ""] = /(?<=^URI: ).*$/m.exec(message) ?? [];
    throw new Error(`this node calls itself ${JSON.stringify(uri)}, not ${origin}: ask it by that`);
  }
  if (!message.toLowerCase().includes(contract)) {
    throw new Error(`${origin} belongs to another cluster than that of ${contract}`);
  }
}
