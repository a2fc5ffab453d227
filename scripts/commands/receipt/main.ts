/** Checks a receipt: reads it and the roster, takes the steps, prints what came of them. */

import { buffer } from "node:stream/consumers";
import type { Endpoint } from "../../../node/src/chain/endpoints/rpc.ts";
import { textOf } from "../../../node/src/textFile.ts";
import { exitCodes, type Result, UsageError } from "../../lib/command.ts";
import { reasonOf } from "../../lib/failure.ts";
import { readGivenText } from "../../lib/givenFile.ts";
import { patientEndpoint } from "../../lib/patientEndpoint.ts";
import { recordOfRunning } from "../../testbed/cluster/control/client.ts";
import { layoutOf } from "../../testbed/cluster/layout.ts";
import { rpcUrlOf } from "../../testbed/cluster/node.ts";
import { readRecord } from "../../testbed/cluster/record.ts";
import { withStep } from "./certificate.ts";
import { parseReceiptOptions, type ReceiptOptions } from "./cli.ts";
import { askContract } from "./onChain.ts";
import { isProof, verifyProof } from "./proof.ts";
import { documentOf, tableOf } from "./report.ts";
import { loadRoster, readRoster, type SavedRoster, writeRoster } from "./roster.ts";
import { verifyReceipt } from "./verify.ts";

const callTimeoutMs = 10_000;

export async function main(args: readonly string[]): Promise<Result> {
  const options = parseReceiptOptions(args);
  const [receipt, roster] = await Promise.all([readReceipt(options.file), rosterFor(options)]);
  if (options.saveRoster !== undefined) await writeRoster(options.saveRoster, roster);
  const offline = await (isProof(receipt) ? verifyProof : verifyReceipt)(receipt, roster);
  const verdict = options.onChain
    ? withStep(offline, await askContract(endpointFor(options), roster.contract, offline))
    : offline;
  const exitCode = verdict.holds ? exitCodes.done : exitCodes.notDone;
  return { exitCode, document: documentOf(verdict), text: tableOf(verdict) };
}

async function readReceipt(file: string): Promise<string> {
  return file === "-" ? usable(buffer(process.stdin).then(textOf)) : readGivenText(file);
}

async function rosterFor(options: ReceiptOptions): Promise<SavedRoster> {
  if (options.roster !== undefined) return usable(loadRoster(options.roster));
  const contract = options.contract ?? localContract(options);
  return readRoster(endpointFor(options), contract);
}

function endpointFor(options: ReceiptOptions): Endpoint {
  return patientEndpoint(options.rpc ?? runningChain(options), callTimeoutMs);
}

/** @throws UsageError if no cluster was ever started there */
function localContract({ dataDir }: ReceiptOptions): string {
  const deployment = readRecord(layoutOf(dataDir).record)?.deployment;
  if (deployment != null) return deployment.contract;
  const instead = "expected --roster FILE, or --rpc URL and --contract ADDRESS";
  throw new UsageError(`there is no local cluster in ${dataDir}: ${instead}`);
}

/** @throws ChangeError that says how to start the local cluster */
function runningChain({ dataDir }: ReceiptOptions): string {
  return rpcUrlOf(recordOfRunning(layoutOf(dataDir)).basePort);
}

async function usable<T>(reading: Promise<T>): Promise<T> {
  return reading.catch((error: unknown) => {
    throw new UsageError(reasonOf(error), { cause: error });
  });
}
