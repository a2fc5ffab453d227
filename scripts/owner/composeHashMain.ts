/** Prints a compose hash, and adds it to or removes it from the contract's allowlist. */

import { existsSync } from "node:fs";
import { join } from "node:path";
import { readBytes, readStreamBytes } from "../../node/src/lib/textFile.ts";
import { fileNames } from "../deploymentState/deployment.ts";
import { columns } from "../lib/columns.ts";
import { exitCodes, type Result, UsageError } from "../lib/command.ts";
import { describeError } from "../lib/failure.ts";
import { createRetryingEndpoint } from "../lib/patientEndpoint.ts";
import { withProgress } from "../lib/progress.ts";
import { printError } from "../lib/terminal.ts";
import { changeApproval, type Outcome, type OwnerCall, ownerCall } from "../release/approval.ts";
import {
  AppComposeError,
  computeComposeHash,
  findUnpinnedInputs,
  parseAppCompose,
} from "../release/composeHash.ts";
import { findForeignFields } from "../release/foreignFields.ts";
import { findChangedFields } from "../release/providerFile.ts";
import { type HashOptions, parseHashOptions } from "./composeHashCli.ts";

const callTimeoutMs = 10_000;
const miningTimeoutMs = 120_000;

type Fields = ReturnType<typeof parseAppCompose>;

type Report = {
  readonly composeHash: string;
  /** The inputs that the hash does not pin, such as an image without a digest. */
  readonly openEnds: readonly string[];
  /** The fields that differ from the deployment's file; absent if there is no deployment. */
  readonly changedFields?: readonly string[];
  readonly call: OwnerCall | null;
  readonly outcome: Outcome | null;
};

export async function main(args: readonly string[]): Promise<Result> {
  const options = parseHashOptions(args);
  const file = await readInput(options.file);
  const composeHash = computeComposeHash(file);
  const fields = parseFile(options.file, file);
  const openEnds = [...findUnpinnedInputs(file), ...findForeignFields(fields)];
  for (const each of openEnds) printError(`warning: ${options.file}: ${each}`);
  const comparison = await compareWithDeployment(options, fields);
  const { strict, add, force } = options;
  const differs = (comparison.changedFields ?? []).length > 0;
  const refused = (strict && differs) || (openEnds.length > 0 && (strict || (add && !force)));
  const findings = { composeHash, openEnds, ...comparison };
  const report = refused
    ? { ...findings, call: null, outcome: null }
    : { ...findings, ...(await updateAllowlist(options, composeHash)) };
  const isIncomplete = refused || report.outcome?.kind === "notSigned";
  const exitCode = isIncomplete ? exitCodes.failure : exitCodes.success;
  const reportDocument = toDocument(report);
  const error = "the hash was not added to the allowlist; use --force to add it anyway";
  const document = refused && add ? { ...reportDocument, error } : reportDocument;
  return { exitCode, document, text: formatReport(options, report) };
}

async function compareWithDeployment(
  { dir, file, remove }: HashOptions,
  fields: Fields,
): Promise<Pick<Report, "changedFields">> {
  const path = join(dir ?? "deployment", fileNames.appCompose);
  // A file whose hash is removed is expected to differ.
  if (dir === undefined && (remove || !existsSync(path))) return {};
  const changedFields = findChangedFields(fields, parseFile(path, await readInput(path)));
  if (changedFields.length > 0)
    printError(`warning: ${file}: it differs from ${path} in ${changedFields.join(", ")}`);
  return { changedFields };
}

async function updateAllowlist(
  options: HashOptions,
  composeHash: string,
): Promise<Pick<Report, "call" | "outcome">> {
  const { add, remove, contract, rpc } = options;
  if (contract === undefined || !(add || remove)) return { call: null, outcome: null };
  const change = add ? "add" : "remove";
  const call = ownerCall(contract, change, composeHash);
  if (rpc === undefined) return { call, outcome: null };
  const endpoint = createRetryingEndpoint(rpc, callTimeoutMs);
  const request = { rpc: endpoint, contract, change, composeHash } as const;
  return { call, outcome: await changeApproval({ ...request, timeoutMs: miningTimeoutMs }) };
}

async function readInput(file: string): Promise<Uint8Array> {
  try {
    return file === "-"
      ? await withProgress(null, readStreamBytes(process.stdin))
      : readBytes(file);
  } catch (error) {
    throw new UsageError(describeError(error), { cause: error });
  }
}

function parseFile(name: string, file: Uint8Array): Fields {
  try {
    return parseAppCompose(file);
  } catch (error) {
    if (!(error instanceof AppComposeError)) throw error;
    throw new UsageError(`${name}: ${error.message}`, { cause: error });
  }
}

function toDocument({ call, outcome, ...fields }: Report): object {
  return { ...fields, ...(call === null ? {} : { call, outcome }) };
}

function formatReport({ add }: HashOptions, { composeHash, call, outcome }: Report): string {
  if (call === null) return composeHash;
  const manualCallLines = columns([
    ["to", call.to],
    ["function", call.function],
    ["argument", call.argument],
    ["calldata", call.calldata],
  ]);
  if (outcome === null) return [composeHash, ...manualCallLines].join("\n");
  const { kind, chainId } = outcome;
  if (kind === "notSigned") {
    const owner = `the contract's owner, ${outcome.owner}, is not an unlocked account on chain ${chainId}`;
    return [
      composeHash,
      `Nothing was sent: ${owner}. The owner has to send this call:`,
      ...manualCallLines,
    ].join("\n");
  }
  const state = `The contract ${call.to} of chain ${chainId} ${add ? "allows" : "does not allow"} it`;
  return `${composeHash}\n${state}: ${kind === "already" ? "no change was needed" : "updated and confirmed"}.`;
}
