/** Checks the cluster that `docker compose up` runs on this machine. */

import { nodeName } from "../clusterAccess/addresses.ts";
import type { ComposeCluster } from "../clusterAccess/cluster.ts";
import {
  type ClusterContainers,
  findContainers,
  labels,
} from "../clusterAccess/docker/clusterContainers.ts";
import { checkAppOs } from "../diagnoses/appOs.ts";
import { checkDeadlines } from "../diagnoses/deadlines.ts";
import { catchAsFailure, type Diagnosis, failure, healthy } from "../diagnoses/diagnosis.ts";
import { checkChainAccess } from "./chainAccess.ts";
import { checkEffects } from "./effects.ts";
import { checkFiles } from "./files.ts";
import { checkLocalContract } from "./local.ts";
import { checkClientEndpoint } from "./members.ts";
import { checkShares } from "./shares.ts";
import { checkSpeed } from "./speed.ts";
import { checkStandby } from "./standby.ts";
import { checkSuspensions } from "./suspensions.ts";

export async function checkCompose(
  { project, openChain, readContract }: ComposeCluster,
  timeoutMs: number,
): Promise<readonly Diagnosis[]> {
  const containers = await findContainers(project);
  const logsHint = (service: string) => `see \`docker compose logs ${service}\``;
  const rpc = openChain(timeoutMs);
  const contract = readContract().then((address) => checkLocalContract(rpc, address, timeoutMs));
  const members = containers.nodes.map(({ number, environment }) => ({
    name: nodeName(number),
    member: { endpoint: environment.get("ENDPOINT") ?? "" },
  }));
  const checks = [
    catchAsFailure(contract, "contract", logsHint("chain set-up")),
    ...members.map((node) => checkClientEndpoint(node, timeoutMs, logsHint(node.name))),
    checkSuspensions(members, timeoutMs),
    checkChainAccess(rpc, members, timeoutMs),
    checkDeadlines(members, timeoutMs),
    checkAppOs(members, timeoutMs),
    checkSpeed(members, timeoutMs),
    checkFiles(members, timeoutMs),
    checkShares(members, timeoutMs),
    checkEffects(members, timeoutMs),
    checkStandby(members, timeoutMs),
  ];
  return [checkContainers(project, containers), ...(await Promise.all(checks)).flat()];
}

function checkContainers(
  project: string,
  { chain, simulator, nodes }: ClusterContainers,
): Diagnosis {
  const stoppedContainers = [chain, simulator, ...nodes]
    .filter(({ status }) => status !== "running")
    .map((container) => `${container.labels[labels.service]} (${container.status})`);
  if (stoppedContainers.length === 0) {
    const running = `chain, simulator and ${nodes.length} nodes run in Compose project ${project}`;
    return healthy("local cluster", running);
  }
  const remedy = "run `dstack-cluster fault heal`, or `docker compose up --wait`";
  return failure("local cluster", `not running: ${stoppedContainers.join(", ")}`, remedy);
}
