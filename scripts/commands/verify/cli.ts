/** Defines and checks the options of `verify`. */
import { type Command, InvalidArgumentError } from "commander";
import { type TcbStatus, tcbStatuses } from "../../../node/src/runtime/attestation.ts";
import { httpUrl, isHttpUrl } from "../../lib/arguments.ts";
import { newCommand } from "../../lib/command.ts";
import type { Standards, VerifyOptions } from "../../operations/verify/options.ts";
import {
  type MemberOptions,
  rpcOption,
  withClusterOptions,
  withUrlArgument,
} from "../../target/options.ts";

type Parsed = Omit<VerifyOptions, "target" | "maxAgeMs" | "timeoutMs"> & Times & MemberOptions;

const defaults = { maxAgeSeconds: 600, timeoutSeconds: 10 };

export function parseVerifyOptions(args: readonly string[]): VerifyOptions {
  return verifyOptionsOf(command().parse(args, { from: "user" }));
}

/** For a command that got its options from `withVerifyOptions`, and has parsed them. */
export function verifyOptionsOf(verify: Command): VerifyOptions {
  const argument = targetOf(verify, verify.args[0]);
  // The argument is the alias of --url or of --contract, so it excludes --url and --cluster either way.
  const { url: target, ...rest } = withUrlArgument(standardsOf(verify.opts<Parsed>()), argument);
  if (target?.startsWith("0x") === true && rest.contract !== undefined) {
    verify.error("error: --contract pins the contract of a node's URL: expected a URL before it");
  }
  const named = target === undefined ? {} : { target };
  return { ...rest, ...named };
}

export type GivenStandards = Omit<Standards, "maxAgeMs" | "timeoutMs"> & Times;
type Times = { readonly maxAge: number; readonly timeout: number };

/** Converts seconds to milliseconds. */
export function standardsOf<Of extends Times>({ maxAge, timeout, ...rest }: Of) {
  return { ...rest, maxAgeMs: maxAge * 1_000, timeoutMs: timeout * 1_000 };
}

export function command(): Command {
  const verify = newCommand({
    name: "verify",
    description: "Checks every member of a cluster against the contract; relies on no node.",
    examples: [
      ["verify --root dev", "the cluster on this machine, with simulated quotes"],
      ["verify 0x… --rpc https://eth.example", "any other, by its contract"],
      ["verify https://node.example --contract 0x…", "by one of its nodes"],
    ],
    ends: ["every member passes", "not, or the chain cannot say"],
  });
  return withVerifyOptions(verify)
    .option("--quorum", "accepts a cluster of which a quorum passes", false)
    .option("--verbose", "shows every check, not only those that fail", false);
}

/** The options that choose a cluster, and say what is accepted of it. */
export function withVerifyOptions(command: Command): Command {
  const rpc = rpcOption("an RPC endpoint of the chain; if repeated, all must agree")
    .argParser(httpUrls)
    .default([], "the local cluster's");
  command.argument(
    "[target]",
    "the same as --url or --contract. A node's URL passes only with a contract",
  );
  return withStandards(withClusterOptions(command, { rpc }));
}

/** The options that say which quotes of a cluster are accepted. @see Standards */
export function withStandards(command: Command): Command {
  return command
    .option(
      "--root <file>",
      "the root certificate to trust, PEM or DER; dev: the local cluster's simulator (default: Intel's)",
    )
    .option(
      "--pccs <url>",
      "fetches collateral there (default: the newest that members serve)",
      httpUrl,
    )
    .option("--tcb-policy <statuses>", "TCB statuses to accept", tcbPolicy, [
      "UpToDate",
      "SWHardeningNeeded",
    ])
    .option("--measurements <file>", "OS images to accept, as OS_MEASUREMENTS lists them")
    .option(
      "--compose-hash <hex>",
      "accepts only this one of the allowed hashes; repeatable",
      composeHashes,
      [],
    )
    .option(
      "--max-age <seconds>",
      "the greatest age of a quote, by its block",
      seconds,
      defaults.maxAgeSeconds,
    )
    .option(
      "--timeout <seconds>",
      "how long to wait for each answer, and for members to agree",
      seconds,
      defaults.timeoutSeconds,
    );
}

function targetOf(command: Command, text: string | undefined): string | undefined {
  if (text === undefined) return undefined;
  if (/^0x[0-9a-fA-F]{40}$/.test(text)) return text.toLowerCase();
  if (isHttpUrl(text)) return text;
  return command.error(
    `error: expected a node's http URL or a contract's address (0x and 40 hex digits), got ${text}`,
  );
}

function httpUrls(text: string, before: readonly string[]): readonly string[] {
  const url = httpUrl(text);
  // An endpoint that is named twice would agree with itself.
  if (before.includes(url)) throw new InvalidArgumentError("Expected different URLs.");
  return [...before, url];
}

function composeHashes(text: string, before: readonly string[]): readonly string[] {
  const digits = text.replace(/^0x/, "").toLowerCase();
  if (/^[0-9a-f]{64}$/.test(digits)) return [...before, digits];
  throw new InvalidArgumentError("Expected 64 hex digits.");
}

function tcbPolicy(text: string): readonly TcbStatus[] {
  return text.split(",").map((name) => {
    const status = tcbStatuses.find((known) => known === name.trim());
    if (status !== undefined) return status;
    throw new InvalidArgumentError(`Expected some of ${tcbStatuses.join(", ")}, with commas.`);
  });
}

function seconds(text: string): number {
  const value = /^[0-9]{1,6}$/.test(text) ? Number(text) : 0;
  if (value > 0) return value;
  throw new InvalidArgumentError("Expected a whole number of seconds from 1 to 999999.");
}
