/** Checks everything that a cluster depends on, and reports each failure and how to fix it. */

import { existsSync } from "node:fs";
import { readFile } from "node:fs/promises";
import { join } from "node:path";
import { createRpcEndpoint, type Endpoint } from "../../node/src/chain/endpoints/rpc.ts";
import { readDatabase, withPassword } from "../../node/src/config/values.ts";
import type { Layout } from "../clusterAccess/layout.ts";
import { toEndpointUse } from "../deploy/checks/endpointProbes.ts";
import { listMemberAddresses } from "../deploy/cvms/memberAddresses.ts";
import { formatDeployCommand } from "../deploy/cvms/readiness.ts";
import { awaitFinality, toApp } from "../deploy/transactions/finality.ts";
import { type Address, type Bytes32, fileNames } from "../deploymentState/deployment.ts";
import { hasPhalaKms } from "../deploymentState/hosts.ts";
import {
  catchAsFailure,
  type Diagnosis,
  failure,
  formatDiagnoses,
} from "../diagnoses/diagnosis.ts";
import { checkGuestAgent, checkPccs } from "../diagnoses/machine.ts";
import { exitCodes, type Result, UsageError } from "../lib/command.ts";
import { describeError } from "../lib/failure.ts";
import { withReadRetries } from "../lib/patientEndpoint.ts";
import { printError } from "../lib/terminal.ts";
import { optional } from "../optionalSystems.ts";
import { computeComposeHash } from "../release/composeHash.ts";
import { checkPlannedRecovery } from "./armedRecovery.ts";
import { checkChain, checkRequests } from "./chain.ts";
import { parseDoctorOptions } from "./cli.ts";
import { checkCompose } from "./compose.ts";
import { checkContract } from "./contract.ts";
import { checkFinality } from "./finality.ts";
import { checkGatewayLimits } from "./gatewayLimit.ts";
import { checkGateways } from "./gateways.ts";
import { checkLocalCluster } from "./local.ts";
import { checkMembers, checkMembersWithoutChain } from "./members.ts";
import type { ProviderQuery } from "./provider.ts";
import { checkMovedSecrets } from "./publishedSecrets.ts";
import {
  type DoctorOptions,
  findTarget,
  isCheckout,
  type OnDstack,
  type Target,
} from "./target.ts";

type ProviderCheck = (rpc: Endpoint, query: ProviderQuery) => Promise<readonly Diagnosis[]>;

/** @param checkProvider absent in the image for a CVM, which has no provider's code */
export async function main(
  args: readonly string[],
  checkProvider?: ProviderCheck,
): Promise<Result> {
  const options = parseDoctorOptions(args);
  const target = await findTarget(options, process.env);
  const { gatewayLimit, dir, timeout } = options;
  const deployment = "deployment" in target ? target.deployment : null;
  const probed = gatewayLimit && deployment ? listMemberAddresses(dir, deployment) : new Map();
  if (gatewayLimit && probed.size === 0)
    throw new UsageError(
      "--gateway-limit: expected --dir with members of `deploy --phala` or `--vmm`",
    );
  const diagnoses = [
    ...(await diagnose(target, options, checkProvider)),
    ...(await checkGatewayLimits(probed, timeout * 1_000)),
  ];
  const hasFailure = diagnoses.some(({ result }) => result === "ill");
  const exitCode = hasFailure ? exitCodes.failure : exitCodes.success;
  return { exitCode, document: diagnoses, text: formatDiagnoses(diagnoses) };
}

function diagnose(
  target: Target,
  options: DoctorOptions,
  checkProvider?: ProviderCheck,
): Promise<readonly Diagnosis[]> {
  if ("compose" in target) return checkCompose(target.compose, options.timeout * 1_000);
  return "local" in target
    ? checkLocalTarget(target.local, options)
    : checkDstackCluster(target, options, checkProvider);
}

/**
 * `start` passes its environment variables to the nodes without recording them, so this checks the database that
 * DATABASE_URL names in the current shell.
 */
async function checkLocalTarget(
  layout: Layout,
  { timeout }: DoctorOptions,
): Promise<readonly Diagnosis[]> {
  const timeoutMs = timeout * 1_000;
  const diagnoses = await checkLocalCluster(layout, timeoutMs);
  const { DATABASE_URL = "", DATABASE_PASSWORD } = process.env;
  if (DATABASE_URL === "") return diagnoses;
  const database = readDatabase(DATABASE_URL);
  if (database === undefined) {
    const remedy = "expected postgres://user:password@host/database";
    return [...diagnoses, failure("database", "DATABASE_URL cannot be read", remedy)];
  }
  const url = withPassword(database, DATABASE_PASSWORD || undefined) ?? database;
  const found = await optional.checkDatabase?.(url, { timeoutMs, isBesideNodes: true });
  return [...diagnoses, ...(found ?? [])];
}

async function checkDstackCluster(
  { config, deployment }: OnDstack,
  { dir, timeout, wait, record = findRecord(dir) }: DoctorOptions,
  checkProvider?: ProviderCheck,
): Promise<readonly Diagnosis[]> {
  const { rpcUrls, rpcQuorum, anchorEveryMs, dstackEndpoint, databaseUrl, dockerSocket } = config;
  const timeoutMs = timeout * 1_000;
  const contract = config.contractAddress as Address;
  const endpoints = rpcUrls.map((url, index) => createRpcEndpoint(url, index, timeoutMs));
  const composeHash = deployment === null ? null : await readComposeHash(dir);
  const rpc = withReadRetries(await findResponsiveEndpoint(endpoints), timeoutMs);
  const isInCvm = deployment === null;
  const mayLackPassword = !isInCvm && isCheckout(dir, deployment);
  const app = deployment && toApp(deployment, contract, composeHash === null ? [] : [composeHash]);
  const needsFinality = wait || (!isInCvm && hasPhalaKms(deployment.chainId));
  if (wait && app !== null) {
    const problem = await awaitFinality(rpc, app, { log: printError }).catch(describeError);
    if (problem !== null) printError(`warning: ${problem}`);
  }
  const addresses = deployment && listMemberAddresses(dir, deployment);
  const patient = endpoints.map((endpoint) => withReadRetries(endpoint, timeoutMs));
  const use = {
    ...toEndpointUse(deployment ?? { values: {} }),
    confirmations: config.confirmations,
  };
  const checks = [
    // One after the other, because the first check measures the rate limit.
    checkChain(endpoints, rpcQuorum, timeoutMs).then(async (diagnoses) => {
      const failed = diagnoses.filter(({ result }) => result === "ill").map(({ check }) => check);
      const working = patient.filter(({ name }) => !failed.includes(name));
      return [...diagnoses, ...(await Promise.all(working.map((one) => checkRequests(one, use))))];
    }),
    catchAsFailure(
      checkContract(rpc, contract, composeHash, deployment),
      "contract",
      "is it on this chain, and does the RPC endpoint respond?",
    ),
    ...(app !== null && needsFinality ? [checkFinality(rpc, app)] : []),
    ...(isInCvm
      ? [
          catchAsFailure(
            checkGuestAgent(dstackEndpoint, contract),
            "guest agent",
            "mount dstack's socket",
          ),
        ]
      : []),
    // Outside the CVM, the socket's path would refer to this machine's container engine instead of the node's.
    ...(isInCvm && dockerSocket !== null ? [optional.checkEngine?.(dockerSocket) ?? []] : []),
    ...(databaseUrl === null
      ? []
      : [
          optional.checkDatabase?.(databaseUrl, {
            timeoutMs,
            isBesideNodes: isInCvm,
            mayLackPassword,
          }) ?? [],
        ]),
    catchAsFailure(
      checkPccs(config, timeoutMs),
      "PCCS",
      "check PCCS_URL, and that the network allows access to it",
    ),
    // The check of the contract reports a chain that cannot be read.
    deployment ? checkPlannedRecovery(rpc, contract, deployment, dir).catch(() => []) : [],
    checkMovedSecrets(dir, Object.keys(deployment?.members ?? {})),
    checkGateways(rpc, contract, deployment).catch(() => []),
    deployment && checkProvider
      ? checkProvider(rpc, {
          deployment: { ...deployment, contract },
          dir,
          environment: process.env,
          timeoutMs,
        })
      : [],
    checkMembers(rpc, {
      contract,
      otherEndpoints: patient.filter(({ name }) => name !== rpc.name),
      deployment,
      addresses,
      composeHash,
      composeHashes: deployment?.composeHashes ?? [],
      record,
      kms: deployment?.kms,
      osImage: deployment?.osImages,
      attestation: config,
      anchorEveryMs,
      formatCommand: (assignment) => `${formatDeployCommand(dir, deployment)} ${assignment}`,
      timeoutMs,
    }).catch(async (error: unknown) => [
      failure("members", describeError(error), "see the result of the contract check"),
      ...(await checkMembersWithoutChain(addresses, timeoutMs)),
    ]),
  ];
  return (await Promise.all(checks)).flat();
}

/**
 * Returns the endpoint that responds first. If none responds, it returns the first in the list, and the endpoint check
 * reports the failure.
 */
async function findResponsiveEndpoint(endpoints: readonly Endpoint[]): Promise<Endpoint> {
  const responses = endpoints.map(async (endpoint) => {
    await endpoint.call("eth_chainId", []);
    return endpoint;
  });
  const [first] = endpoints;
  if (first === undefined) throw new Error("a cluster has at least one endpoint");
  return await Promise.any(responses).catch(() => first);
}

/** A rehearsal records its made-up releases in its own folder. */
function findRecord(folder: string): string {
  const ownRecord = join(folder, "releases.json");
  return existsSync(ownRecord) ? ownRecord : "compose/releases.json";
}

/** @returns null if the folder has no app-compose.json yet */
async function readComposeHash(folder: string): Promise<Bytes32 | null> {
  return await readFile(join(folder, fileNames.appCompose)).then(
    (bytes): Bytes32 => `0x${computeComposeHash(bytes)}`,
    () => null,
  );
}
