/** Checks the cluster that `start` runs on this machine. */
import { createRpcEndpoint, type Endpoint } from "../../../node/src/chain/endpoints/rpc.ts";
import { localRpcUrl, nodeName, nodeUrl } from "../../clusterAccess/addresses.ts";
import type { Layout } from "../../clusterAccess/layout.ts";
import type { ClusterRecord } from "../../clusterAccess/record.ts";
import { requireRunningRecord } from "../../clusterAccess/runningCluster.ts";
import { describeError } from "../../lib/failure.ts";
import { isRunning } from "../../lib/identity.ts";
import { openContract } from "../verify/contract.ts";
import { catchAsFailure, type Diagnosis, failure, healthy } from "./diagnosis.ts";
import { checkFiles } from "./files.ts";
import { checkEngine } from "./machine.ts";
import { checkClientEndpoint } from "./members.ts";
import { checkSpeed } from "./speed.ts";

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
  const checks = [
    contract === undefined
      ? [
          failure(
            "contract",
            "it is not deployed yet",
            "run `doctor` again once the cluster has started",
          ),
        ]
      : catchAsFailure(checkLocalContract(rpc, contract), "contract", `see ${layout.log("chain")}`),
    ...members.map((node) => checkClientEndpoint(node, timeoutMs, `see ${layout.log(node.name)}`)),
    checkSpeed(members, timeoutMs),
    checkFiles(members, timeoutMs),
    dockerSocket === undefined ? [] : checkEngine(dockerSocket),
  ];
  return [checkProcesses(record, layout), ...(await Promise.all(checks)).flat()];
}

export async function checkLocalContract(
  rpc: Endpoint,
  contract: string,
): Promise<readonly Diagnosis[]> {
  const { members } = await openContract([rpc], contract).read();
  return [healthy("contract", `${contract} lists ${members.length} members`)];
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
