/** Prints a compose hash, and adds it to or removes it from the contract's allowlist. */
import { readFile } from "node:fs/promises";
import { buffer } from "node:stream/consumers";
import { columns } from "../../lib/columns.ts";
import { exitCodes, type Result, UsageError } from "../../lib/command.ts";
import { describeError } from "../../lib/failure.ts";
import { createRetryingEndpoint } from "../../lib/patientEndpoint.ts";
import { printError } from "../../lib/terminal.ts";
import {
  changeApproval,
  type Outcome,
  type OwnerCall,
  ownerCall,
} from "../../operations/release/approval.ts";
import {
  AppComposeError,
  computeComposeHash,
  findUnpinnedInputs,
} from "../../operations/release/composeHash.ts";
import { type HashOptions, parseHashOptions } from "./hashCli.ts";

const callTimeoutMs = 10_000;
const miningTimeoutMs = 120_000;

type Report = {
  readonly composeHash: string;
  /** The inputs that the hash does not pin, such as an image without a digest. */
  readonly openEnds: readonly string[];
  readonly call: OwnerCall | null;
  readonly outcome: Outcome | null;
};

export async function main(args: readonly string[]): Promise<Result> {
  const options = parseHashOptions(args);
  const file = await readInput(options.file);
  const composeHash = computeComposeHash(file);
  const openEnds = findUnpinnedInputsInFile(options.file, file);
  for (const each of openEnds) printError(`warning: ${options.file}: ${each}`);
  const { strict, add, force } = options;
  const refused = openEnds.length > 0 && (strict || (add && !force));
  const report = refused
    ? { composeHash, openEnds, call: null, outcome: null }
    : { composeHash, openEnds, ...(await updateAllowlist(options, composeHash)) };
  const isIncomplete = refused || report.outcome?.kind === "notSigned";
  const exitCode = isIncomplete ? exitCodes.failure : exitCodes.success;
  const reportDocument = toDocument(report);
  const error = "the hash was not added to the allowlist; use --force to add it anyway";
  const document = refused && add ? { ...reportDocument, error } : reportDocument;
  return { exitCode, document, text: formatReport(options, report) };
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
  if (file === "-") return buffer(process.stdin);
  return readFile(file).catch((error: unknown) => {
    throw new UsageError(describeError(error), { cause: error });
  });
}

function findUnpinnedInputsInFile(name: string, file: Uint8Array): readonly string[] {
  try {
    return findUnpinnedInputs(file);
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
