/** Checks all that a cluster depends on, and reports what fails and how to fix it. */
import { readFile } from "node:fs/promises";
import { join } from "node:path";
import { type Endpoint, rpcEndpoint } from "../../../node/src/chain/endpoints/rpc.ts";
import { readDatabase, withPassword } from "../../../node/src/config/values.ts";
import { exitCodes, type Result } from "../../lib/command.ts";
import { reasonOf } from "../../lib/failure.ts";
import { patient } from "../../lib/patientEndpoint.ts";
import { complain } from "../../lib/terminal.ts";
import { type Address, type Bytes32, fileNames } from "../../operations/deploy/deployment.ts";
import { awaitFinality, toApp } from "../../operations/deploy/finality.ts";
import { hasPhalaKms } from "../../operations/deploy/hosts.ts";
import { lookAtChain } from "../../operations/doctor/chain.ts";
import { checkCompose } from "../../operations/doctor/compose.ts";
import { lookAtContract } from "../../operations/doctor/contract.ts";
import { lookAtDatabase } from "../../operations/doctor/database.ts";
import { type Diagnosis, diagnosesText, ill, orIll } from "../../operations/doctor/diagnosis.ts";
import { lookAtFinality } from "../../operations/doctor/finality.ts";
import { lookAtLocal } from "../../operations/doctor/local.ts";
import { lookAtAgent, lookAtEngine, lookAtPccs } from "../../operations/doctor/machine.ts";
import { lookAtMembers } from "../../operations/doctor/members.ts";
import {
  type DoctorOptions,
  findTarget,
  type OnDstack,
  type Target,
} from "../../operations/doctor/target.ts";
import { composeHashOf } from "../../operations/release/composeHash.ts";
import type { Layout } from "../../target/layout.ts";
import { parseDoctorOptions } from "./cli.ts";

export async function main(args: readonly string[]): Promise<Result> {
  const options = parseDoctorOptions(args);
  const target = await findTarget(options, process.env);
  const diagnoses = await diagnose(target, options);
  const isIll = diagnoses.some(({ result }) => result === "ill");
  const exitCode = isIll ? exitCodes.notDone : exitCodes.done;
  return { exitCode, document: diagnoses, text: diagnosesText(diagnoses) };
}

function diagnose(target: Target, options: DoctorOptions): Promise<readonly Diagnosis[]> {
  if ("compose" in target) return checkCompose(target.compose, options.timeout * 1_000);
  return "local" in target ? examineLocal(target.local, options) : examine(target, options);
}

/** `start` passes its variables on to the nodes, and does not note them. So the database is that of this shell. */
async function examineLocal(
  layout: Layout,
  { timeout }: DoctorOptions,
): Promise<readonly Diagnosis[]> {
  const timeoutMs = timeout * 1_000;
  const diagnoses = await lookAtLocal(layout, timeoutMs);
  const { DATABASE_URL = "", DATABASE_PASSWORD } = process.env;
  if (DATABASE_URL === "") return diagnoses;
  const database = readDatabase(DATABASE_URL);
  if (database === undefined) {
    const remedy = "expected postgres://user:password@host/database";
    return [...diagnoses, ill("database", "DATABASE_URL cannot be read", remedy)];
  }
  const url = withPassword(database, DATABASE_PASSWORD || undefined) ?? database;
  return [...diagnoses, ...(await lookAtDatabase(url, { timeoutMs, isBesideNodes: true }))];
}

async function examine(
  { config, deployment }: OnDstack,
  { dir, timeout, wait }: DoctorOptions,
): Promise<readonly Diagnosis[]> {
  const { rpcUrls, rpcQuorum, anchorEveryMs, dstackEndpoint, databaseUrl, dockerSocket } = config;
  const timeoutMs = timeout * 1_000;
  const contract = config.contractAddress as Address;
  const endpoints = rpcUrls.map((url, at) => rpcEndpoint(url, at, timeoutMs));
  const composeHash = deployment === null ? null : await composeHashIn(dir);
  const rpc = patient(await firstThatAnswers(endpoints), timeoutMs);
  const isInCvm = deployment === null;
  const app = deployment && toApp(deployment, contract, composeHash === null ? [] : [composeHash]);
  const needsFinality = wait || (!isInCvm && hasPhalaKms(deployment.chainId));
  if (wait && app !== null) {
    const problem = await awaitFinality(rpc, app, { tell: complain }).catch(reasonOf);
    if (problem !== null) complain(`warning: ${problem}`);
  }
  const looks = [
    lookAtChain(endpoints, rpcQuorum, timeoutMs),
    orIll(
      lookAtContract(rpc, contract, composeHash, deployment),
      "contract",
      "is it on this chain, and does the endpoint answer?",
    ),
    ...(app !== null && needsFinality ? [lookAtFinality(rpc, app)] : []),
    ...(isInCvm
      ? [orIll(lookAtAgent(dstackEndpoint, contract), "guest agent", "mount dstack's socket")]
      : []),
    // From elsewhere the socket's path would mean this machine's engine.
    ...(isInCvm && dockerSocket !== null ? [lookAtEngine(dockerSocket)] : []),
    ...(databaseUrl === null
      ? []
      : [lookAtDatabase(databaseUrl, { timeoutMs, isBesideNodes: isInCvm })]),
    orIll(lookAtPccs(config, timeoutMs), "PCCS", "is PCCS_URL right, and the network open?"),
    orIll(
      lookAtMembers(rpc, { contract, names: deployment?.members ?? {}, anchorEveryMs, timeoutMs }),
      "members",
      "see the contract's line",
    ),
  ];
  return (await Promise.all(looks)).flat();
}

/** If none answers, returns the first: its own line reports that. */
async function firstThatAnswers(endpoints: readonly Endpoint[]): Promise<Endpoint> {
  const answers = endpoints.map(async (endpoint) => {
    await endpoint.call("eth_chainId", []);
    return endpoint;
  });
  const [first] = endpoints;
  if (first === undefined) throw new Error("a cluster has at least one endpoint");
  return await Promise.any(answers).catch(() => first);
}

/** null: the folder has no such file, at least not yet. */
async function composeHashIn(folder: string): Promise<Bytes32 | null> {
  return await readFile(join(folder, fileNames.appCompose)).then(
    (bytes): Bytes32 => `0x${composeHashOf(bytes)}`,
    () => null,
  );
}
