/** The options of commands that verify a cluster: which cluster to verify, and which quotes to accept. */

import { existsSync } from "node:fs";
import { Command, InvalidArgumentError, type Option } from "commander";
import { countKeysNeeded, readRpcKeys, rpcUrls } from "../../node/src/config/rpcUrls.ts";
import { type TcbStatus, tcbGrace, tcbStatuses } from "../../node/src/runtime/attestation.ts";
import {
  type MemberOptions,
  rpcOption,
  withClusterOptions,
  withUrlArgument,
} from "../clusterAccess/options.ts";
import { address, httpUrl, isHttpUrl, listOf } from "../lib/arguments.ts";
import { checksumProblem, findMistypedAddress } from "../lib/checksum.ts";
import type { AttestationPolicy, VerifyOptions } from "./options.ts";

export type ParsedOptions = Omit<VerifyOptions, "target" | "maxAgeMs" | "timeoutMs"> &
  TimesInSeconds &
  MemberOptions;

const defaults = { timeoutSeconds: 10 };

/** Reads the options that `withVerifyOptions` added to a command, after parsing. */
export function readVerifyOptions(verify: Command): VerifyOptions {
  const argument = parseTarget(verify, verify.args[0]);
  // The positional argument stands for --url or for --contract. In both cases it conflicts with --url and --cluster.
  const { url: target, ...rest } = withUrlArgument(
    toMilliseconds(verify.opts<ParsedOptions>()),
    argument,
  );
  if (target?.startsWith("0x") === true && rest.contract !== undefined) {
    verify.error(
      "error: with --contract, the argument must be a node's URL, not a contract address",
    );
  }
  const targetField = target === undefined ? {} : { target };
  return { ...rest, ...targetField, rpcKeys: readKeys(verify, rest.rpc) };
}

/** Without a placeholder, `RPC_KEYS` is ignored: a shell may have it for `deploy`. */
export function readKeys(command: Command, urls: readonly string[]): readonly string[] {
  const keysNeeded = countKeysNeeded(urls);
  if (keysNeeded === 0) return [];
  // The keys are not measured, so a key must not be able to change the host.
  const problem = rpcUrls.safeParse(urls.join()).error?.issues[0]?.message;
  if (problem !== undefined) command.error(`error: --rpc: ${problem}`);
  const { RPC_KEYS: text = "" } = process.env;
  const keys = text.trim() === "" ? [] : readRpcKeys(text);
  if (keys?.length === keysNeeded) return keys;
  return command.error(
    keys === undefined
      ? "error: RPC_KEYS: expected keys of letters, digits, _ and -, separated by commas"
      : `error: RPC_KEYS: expected one for each {key} in --rpc, ${keysNeeded}, got ${keys.length}`,
  );
}

export type AttestationOptions = Omit<AttestationPolicy, "maxAgeMs" | "timeoutMs"> & TimesInSeconds;

type TimesInSeconds = { readonly maxAge?: number; readonly timeout: number };

/** Converts seconds to milliseconds. */
export function toMilliseconds<Options extends TimesInSeconds>({
  maxAge,
  timeout,
  ...rest
}: Options) {
  return {
    ...rest,
    maxAgeMs: maxAge === undefined ? null : maxAge * 1_000,
    timeoutMs: timeout * 1_000,
  };
}

/** The options that select a cluster and its attestation policy. */
export function withVerifyOptions(command: Command, rpcQuorum = "all"): Command {
  const rpc = repeatedRpcOption(rpcQuorum).default(
    [],
    "those of the local cluster, or of the cluster in deployment/",
  );
  command.argument(
    "[target]",
    "the same as --url or --contract. A node's URL also needs a contract to verify against",
  );
  return withAttestationOptions(withPlaintextOption(withClusterOptions(command, { rpc })));
}

export function withPlaintextOption(command: Command): Command {
  return command.option(
    "--rpc-plaintext",
    "trust RPC endpoints on other machines that have no TLS",
  );
}

export function repeatedRpcOption(rpcQuorum: string): Option {
  return rpcOption(
    `the chain's RPC endpoints at two or more providers, of which ${rpcQuorum} must agree; one on this machine is enough. {key} stands for the next key in RPC_KEYS`,
  ).argParser(collectHttpUrls);
}

/** The options that define which quotes are accepted. @see AttestationPolicy */
export function withAttestationOptions(command: Command): Command {
  return command
    .option(
      "--root <file>",
      "the root certificate to trust, PEM or DER; dev: the local cluster's simulator (default: Intel's)",
    )
    .option(
      "--pccs <url>",
      "the PCCS to fetch collateral from (default: the newest that members serve)",
      httpUrl,
    )
    .option("--tcb-policy <statuses>", "TCB statuses to accept", listOf(parseTcbStatus), [
      "UpToDate",
      "SWHardeningNeeded",
    ])
    .option(
      "--tcb-grace-days <days>",
      "how long to accept a machine after Intel has raised the TCB level",
      parseGraceDays,
      tcbGrace.daysDefault,
    )
    .option("--measurements <file>", "OS images to accept, as OS_MEASUREMENTS lists them")
    .option(
      "--compose-hash <hex>",
      "accept only this allowed compose hash; repeatable",
      collectComposeHashes,
      [],
    )
    .option(
      "--max-age <seconds>",
      "the maximum age of the block in a quote; by default any, because a nonce proves that the quote is fresh",
      parseSeconds,
    )
    .option(
      "--timeout <seconds>",
      "how long to wait for each response, and for members to agree",
      parseSeconds,
      defaults.timeoutSeconds,
    );
}

/** The options that `withAttestationOptions` adds. */
export const attestationFlags = [
  "--root",
  "--pccs",
  "--tcb-policy",
  "--tcb-grace-days",
  "--measurements",
  "--compose-hash",
  "--max-age",
  "--timeout",
];

/** The options that say what an audit compares a cluster with. @see AuditSources */
export function withAuditOptions(command: Command): Command {
  return command
    .option(
      "--record <file>",
      "the file that lists the releases that you trust",
      existingRecord,
      "compose/releases.json",
    )
    .option(
      "--kms <address>",
      "the contract of the KMS that you trust (default: Phala Cloud's, on Ethereum and Base)",
      address,
    )
    .option(
      "--standby <key>",
      "the recipient or signer of another cluster that you trust with private state; repeatable",
      collectStandbyKeys,
    )
    .option(
      "--os-image <hash>",
      "an OS image that you trust, besides those that this release knows; repeatable",
      collectOsImages,
    );
}

/** The options that `withAuditOptions` adds. */
export const auditFlags = ["--record", "--kms", "--standby", "--os-image"];

function collectOsImages(text: string, previous: readonly string[] = []): readonly string[] {
  return [...previous, ...collectComposeHashes(text, []).map((digits) => `0x${digits}`)];
}

function collectStandbyKeys(text: string, previous: readonly string[] = []): readonly string[] {
  if (/^(age1[0-9a-z]{58,}|[0-9a-f]{64})$/i.test(text)) return [...previous, text.toLowerCase()];
  throw new InvalidArgumentError(
    "Expected a cluster's recipient (age1…) or signer (64 hex digits), as /@cluster/private/keys shows it.",
  );
}

function parseTarget(command: Command, text: string | undefined): string | undefined {
  if (text === undefined) return undefined;
  if (findMistypedAddress(text) === text) command.error(`error: ${text}: its ${checksumProblem}`);
  if (/^0x[0-9a-fA-F]{40}$/.test(text)) return text.toLowerCase();
  if (isHttpUrl(text)) return text;
  return command.error(
    `error: expected a node's http URL or a contract's address (0x and 40 hex digits), got ${text}`,
  );
}

/** Parses `--record`. A missing file would otherwise count as a record without releases. */
export function existingRecord(path: string): string {
  if (existsSync(path)) return path;
  throw new InvalidArgumentError("Expected a file that exists, such as compose/releases.json.");
}

function collectHttpUrls(text: string, previous: readonly string[]): readonly string[] {
  const all = [...previous, ...listOf(httpUrl)(text)];
  // An endpoint that is given twice would trivially agree with itself, so duplicates are refused.
  if (new Set(all).size < all.length) throw new InvalidArgumentError("Expected different URLs.");
  return all;
}

function collectComposeHashes(text: string, previous: readonly string[]): readonly string[] {
  const digits = text.replace(/^0x/, "").toLowerCase();
  if (/^[0-9a-f]{64}$/.test(digits)) return [...previous, digits];
  throw new InvalidArgumentError("Expected 64 hex digits.");
}

function parseTcbStatus(name: string): TcbStatus {
  const status = tcbStatuses.find((known) => known === name);
  if (status !== undefined) return status;
  throw new InvalidArgumentError(
    `Expected one or more of ${tcbStatuses.join(", ")}, separated by commas.`,
  );
}

function parseGraceDays(text: string): number {
  if (/^[0-9]+$/.test(text) && Number(text) <= tcbGrace.daysMax) return Number(text);
  throw new InvalidArgumentError(`Expected a whole number of days from 0 to ${tcbGrace.daysMax}.`);
}

function parseSeconds(text: string): number {
  const value = /^[0-9]{1,6}$/.test(text) ? Number(text) : 0;
  if (value > 0) return value;
  throw new InvalidArgumentError("Expected a whole number of seconds from 1 to 999999.");
}

/**
 * The options with which the local cluster passes verification: the defaults, plus the simulator's root certificate.
 */
export function localVerifyOptions(): VerifyOptions {
  const command = withVerifyOptions(new Command()).parse(["--root", "dev"], { from: "user" });
  return { ...readVerifyOptions(command), quorum: false, verbose: false };
}
