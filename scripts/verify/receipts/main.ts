/** Verifies a receipt: reads it and the roster, runs the checks, and prints their results. */

import { findChain, findContract, findRecord } from "../../clusterAccess/find.ts";
import { exitCodes, type Result, UsageError } from "../../lib/command.ts";
import { ChangeError, describeError } from "../../lib/failure.ts";
import { readArgumentFile, readStandardInput } from "../../lib/givenFile.ts";
import { type NamesByWallet, readMemberNames } from "../../lib/memberNames.ts";
import { openContract } from "../contract.ts";
import { withStep } from "./certificate.ts";
import { parseReceiptOptions, type ReceiptOptions } from "./cli.ts";
import { verifyOnChain } from "./onChain.ts";
import { isProof, verifyProof } from "./proof.ts";
import { formatVerdict, verdictToJson } from "./report.ts";
import { loadRoster, readRoster, type SavedRoster, writeRoster } from "./roster.ts";
import { verifyReceipt } from "./verify.ts";

const callTimeoutMs = 10_000;

export async function main(args: readonly string[]): Promise<Result> {
  const options = parseReceiptOptions(args);
  const [receipt, roster] = await Promise.all([readReceipt(options.file), resolveRoster(options)]);
  if (options.saveRoster !== undefined) await writeRoster(options.saveRoster, roster);
  const offlineVerdict = await (isProof(receipt) ? verifyProof : verifyReceipt)(receipt, roster);
  const verdict = options.onChain
    ? withStep(
        offlineVerdict,
        await verifyOnChain(
          await findChain(options, callTimeoutMs),
          roster.contract,
          offlineVerdict,
        ),
      )
    : offlineVerdict;
  const exitCode = verdict.holds ? exitCodes.success : exitCodes.failure;
  const names = await readSignerNames(options, roster);
  return { exitCode, document: verdictToJson(verdict), text: formatVerdict(verdict, names) };
}

/**
 * Returns no names for a saved roster, which contains none and is checked offline. The verdict does not depend on
 * names.
 */
async function readSignerNames(
  options: ReceiptOptions,
  { contract }: SavedRoster,
): Promise<NamesByWallet> {
  if (options.roster !== undefined) return new Map();
  const rpc = await findChain(options, callTimeoutMs);
  const cluster = await openContract([rpc], contract)
    .read()
    .catch(() => null);
  return cluster === null ? new Map() : readMemberNames(rpc, contract, cluster);
}

async function readReceipt(file: string): Promise<string> {
  return file === "-" ? readStandardInput() : readArgumentFile(file);
}

async function resolveRoster(options: ReceiptOptions): Promise<SavedRoster> {
  if (options.roster !== undefined) return withUsageErrors(loadRoster(options.roster));
  const { rpc, contract } = await findContract(options, callTimeoutMs).catch((cause: unknown) => {
    const { dataDir, compose } = options;
    const wasStarted = compose !== undefined || findRecord(options) !== null;
    if (wasStarted || !(cause instanceof ChangeError)) throw cause;
    const advice = "expected --roster FILE, or --rpc URL and --contract ADDRESS";
    throw new UsageError(`there is no local cluster in ${dataDir}: ${advice}`, { cause });
  });
  return readRoster(rpc, contract);
}

async function withUsageErrors<T>(reading: Promise<T>): Promise<T> {
  return reading.catch((error: unknown) => {
    throw new UsageError(describeError(error), { cause: error });
  });
}
