/** Checks the cluster that `start` runs on this machine. */

import { createRpcEndpoint, type Endpoint } from "../../node/src/chain/endpoints/rpc.ts";
import { localRpcUrl, nodeName, nodeUrl } from "../clusterAccess/addresses.ts";
import { localRecoveryRemedy } from "../clusterAccess/awaitedRecovery.ts";
import type { Layout } from "../clusterAccess/layout.ts";
import type { ClusterRecord } from "../clusterAccess/record.ts";
import { requireRunningRecord } from "../clusterAccess/runningCluster.ts";
import { estimateDailyCost, readPrices } from "../deploy/transactions/gas.ts";
import type { Address } from "../deploymentState/deployment.ts";
import { readMembership } from "../deploymentState/membership.ts";
import { checkAppOs } from "../diagnoses/appOs.ts";
import { checkDeadlines } from "../diagnoses/deadlines.ts";
import { catchAsFailure, type Diagnosis, failure, healthy } from "../diagnoses/diagnosis.ts";
import { describeError } from "../lib/failure.ts";
import { isRunning } from "../lib/identity.ts";
import { readMemberNames } from "../lib/memberNames.ts";
import { shellWord } from "../lib/shellWord.ts";
import { createViemActions } from "../lib/viem.ts";
import { optional } from "../optionalSystems.ts";
import { openContract } from "../verify/contract.ts";
import { checkChainAccess } from "./chainAccess.ts";
import { checkChainGrace } from "./chainGrace.ts";
import { describeAccounts } from "./contract.ts";
import { checkEffects } from "./effects.ts";
import { checkFiles } from "./files.ts";
import { checkGrants } from "./grants.ts";
import { checkClientEndpoint, checkGas } from "./members.ts";
import { checkPlainVariables } from "./plainVariables.ts";
import { checkRecovery } from "./recovery.ts";
import { checkShares } from "./shares.ts";
import { checkSpeed } from "./speed.ts";
import { checkStandby } from "./standby.ts";
import { checkSuspensions } from "./suspensions.ts";
import { checkTimelock } from "./timelock.ts";

export async function checkLocalCluster(
  layout: Layout,
  timeoutMs: number,
): Promise<readonly Diagnosis[]> {
  let record: ClusterRecord;
  try {
    record = requireRunningRecord(layout);
  } catch (error) {
    return [failure("local cluster", describeError(error), `its logs are in ${layout.logDir}`)];
  }
  const { basePort, deployment, dockerSocket, nodes } = record;
  const rpc = createRpcEndpoint(localRpcUrl(basePort), 0, timeoutMs);
  const contract = deployment?.contract.toLowerCase();
  const members = nodes.map(({ number }) => ({
    name: nodeName(number),
    member: { endpoint: nodeUrl(record, number) },
  }));
  const where = `--data-dir ${shellWord(layout.dataDir)}`;
  const formatCommand = (assignment: string) =>
    `npx dstack-cluster stop ${where} && ${assignment} npx dstack-cluster start ${where}`;
  const checks = [
    contract === undefined
      ? [
          failure(
            "contract",
            "it is not deployed yet",
            "run `doctor` again once the cluster has started",
          ),
        ]
      : catchAsFailure(
          checkLocalContract(rpc, contract, timeoutMs),
          "contract",
          `see ${layout.log("chain")}`,
        ),
    ...members.map((node) => checkClientEndpoint(node, timeoutMs, `see ${layout.log(node.name)}`)),
    checkSuspensions(members, timeoutMs),
    checkChainAccess(rpc, members, timeoutMs),
    checkDeadlines(members, timeoutMs),
    checkAppOs(members, timeoutMs),
    checkChainGrace(members, { delayMs: 0, formatCommand, timeoutMs }),
    checkSpeed(members, timeoutMs),
    checkFiles(members, timeoutMs),
    checkShares(members, timeoutMs),
    checkEffects(members, timeoutMs),
    checkPlainVariables(members, timeoutMs),
    checkStandby(members, timeoutMs),
    dockerSocket === undefined ? [] : (optional.checkEngine?.(dockerSocket) ?? []),
  ];
  return [checkProcesses(record, layout), ...(await Promise.all(checks)).flat()];
}

/** Ether is free on a development chain, so a wallet is listed only if it is empty. */
export async function checkLocalContract(
  rpc: Endpoint,
  contract: string,
  timeoutMs: number,
): Promise<readonly Diagnosis[]> {
  const address = contract as Address;
  const cluster = await openContract([rpc], contract).read();
  const noEntries = { composeHashes: [], devices: [], osImages: [], wallets: [] };
  const { owner } = await readMembership(rpc, address, noEntries);
  const accounts = await describeAccounts(rpc, address, owner);
  const names = await readMemberNames(rpc, contract, cluster);
  const actions = createViemActions(rpc);
  const dailyCost = estimateDailyCost(null, await readPrices(rpc));
  const wallets = await Promise.all(
    [...cluster.members, ...cluster.pending].map(async (member) => {
      const balance = await actions.getBalance({ address: member.id as Address });
      const name = names.get(member.id) ?? member.id;
      return checkGas({ name, member }, balance, dailyCost, "send it ether");
    }),
  );
  return [
    healthy("contract", `${contract} lists ${cluster.members.length} members, ${accounts}`),
    ...(await checkTimelock([rpc], contract, { members: cluster.members, timeoutMs })),
    ...(await checkRecovery(rpc, contract, cluster, localRecoveryRemedy)),
    ...wallets.filter(({ result }) => result === "ill"),
    ...(await checkGrants({ endpoints: [rpc], cluster, members: cluster.members, timeoutMs })),
  ];
}

/** The cluster record drops processes that have exited, so the expected names are derived from what a cluster needs. */
export function checkProcesses(
  { nodes, processes }: Pick<ClusterRecord, "nodes" | "processes">,
  { dataDir }: Pick<Layout, "dataDir">,
): Diagnosis {
  const running = processes.filter(isRunning).map(({ name }) => name);
  const requiredProcesses = ["chain", "simulator", ...nodes.map(({ number }) => nodeName(number))];
  const exitedProcesses = requiredProcesses.filter((name) => !running.includes(name));
  if (exitedProcesses.length === 0)
    return healthy("local cluster", `${running.length} processes run on ${dataDir}`);
  return failure("local cluster", `exited: ${exitedProcesses.join(", ")}`, restartRemedy);
}

const restartRemedy =
  "`dstack-cluster fault heal` restarts processes that `fault` has killed; for other processes, run `stop` and `start`";
