/** `login`: signs in to a cluster's store with a wallet, and prints the token. */

import type { Command } from "commander";
import { z } from "zod";
import { findChain, findMembers } from "../clusterAccess/find.ts";
import {
  type ClusterOptions,
  requireHttpsForPin,
  rpcOption,
  withClusterOptions,
  withUrlArgument,
} from "../clusterAccess/options.ts";
import { memberUrl, postPinned } from "../clusterAccess/request.ts";
import { signInAtAnyMember } from "../clusterAccess/signIn.ts";
import { openTextSigner, type SignerOptions } from "../deploy/transactions/signer.ts";
import { httpUrl, withSigner } from "../lib/arguments.ts";
import { exitCodes, newCommand, type Result, UsageError } from "../lib/command.ts";

type ParsedOptions = Omit<SignerOptions, "calldata"> & ClusterOptions & { readonly pin?: string };

const signTimeoutMs = 10_000;
const challengeSchema = z.object({ message: z.string() });
const tokenSchema = z.object({ token: z.string() });

export function command(): Command {
  const baseCommand = newCommand({
    name: "login",
    description:
      "Signs in to a cluster's store with a wallet, and prints a token that is valid for an hour. The contract's owner " +
      "signs in as the user `root`. Any other wallet signs in as the user named after its address, which `root` must have added.",
    notes: "Send the token in the Authorization header of each request.",
    examples: [
      ["login https://node.example --account operator", "signs with a Foundry keystore"],
      ["login --unlocked 0x…", "signs in to the local cluster as the owner that `start` prints"],
    ],
    exitMeanings: ["signed in", "refused, or it is not the expected node"],
  }).argument("[url]", "the same as --url: a node's URL, as the contract lists it", httpUrl);
  withClusterOptions(baseCommand, { rpc: rpcOption().env("ETH_RPC_URL") });
  return withSigner(baseCommand, "let the development chain at --rpc sign for this account").option(
    "--pin <sha256//…>",
    "the node's TLS key, as `verify` prints it",
  );
}

export async function main(args: readonly string[]): Promise<Result> {
  const login = command().parse(args, { from: "user" });
  const options = withUrlArgument(login.opts<ParsedOptions>(), login.args[0]);
  const { pin = null, contract = "" } = options;
  const members = await findMembers(options);
  requireHttpsForPin(members, options.pin);
  const usesUnlockedAccount = options.unlocked !== undefined;
  const rpc = usesUnlockedAccount ? await findChain(options, signTimeoutMs) : null;
  const signer = await openTextSigner({ ...options, calldata: false }, rpc);
  if (signer === null) throw new UsageError("expected --account, or another way to sign");
  const { token } = await signInAtAnyMember(members, async (member, signal) => {
    const [url, tls] = [memberUrl(member, "/login"), { pin, signal }];
    const { message } = await postPinned(url, { address: signer.address }, tls, challengeSchema);
    requireMessageFromNode(message, url, contract);
    const signature = await signer.sign(message);
    return postPinned(url, { message, signature }, tls, tokenSchema);
  });
  return { exitCode: exitCodes.success, document: { token, user: signer.address }, text: token };
}

/**
 * Guards against a node that relays another node's sign-in message in order to sign in to that other node as the user.
 *
 * @param contract the expected membership contract, or "" to accept any contract
 */
function requireMessageFromNode(message: string, { host, origin }: URL, contract: string): void {
  const namesThisNode =
    message.startsWith(`${host} wants you to sign in with your Ethereum account:\n`) &&
    message.includes(`\nURI: ${origin}\n`);
  if (!namesThisNode) {
    const [uri = ""] = /(?<=^URI: ).*$/m.exec(message) ?? [];
    throw new Error(
      `this node identifies itself as ${JSON.stringify(uri)}, not ${origin}; ` +
        "login does not work through `connect` or a proxy, so use that URL, with --pin if its certificate is self-signed",
    );
  }
  if (!message.toLowerCase().includes(contract)) {
    throw new Error(`${origin} does not belong to the cluster with the contract ${contract}`);
  }
}
