/** Checks the cluster that `start` runs on this machine. */
import { type Endpoint, rpcEndpoint } from "../../../node/src/chain/endpoints/rpc.ts";
import { reasonOf } from "../../lib/failure.ts";
import { isRunning } from "../../lib/identity.ts";
import { nodeName, nodeUrl, rpcUrlOf } from "../../target/addresses.ts";
import type { Layout } from "../../target/layout.ts";
import type { ClusterRecord } from "../../target/record.ts";
import { recordOfRunning } from "../../target/runningCluster.ts";
import { openContract } from "../verify/contract.ts";
import { type Diagnosis, ill, orIll, well } from "./diagnosis.ts";
import { lookAtEngine } from "./machine.ts";
import { lookAtClients } from "./members.ts";

export async function lookAtLocal(
  layout: Layout,
  timeoutMs: number,
): Promise<readonly Diagnosis[]> {
  let record: ClusterRecord;
  try {
    record = recordOfRunning(layout);
  } catch (error) {
    return [ill("local cluster", reasonOf(error), `its logs are in ${layout.logDir}`)];
  }
  const { basePort, deployment, dockerSocket, nodes } = record;
  const rpc = rpcEndpoint(rpcUrlOf(basePort), 0, timeoutMs);
  const contract = deployment?.contract.toLowerCase();
  const looks = [
    contract === undefined
      ? [ill("contract", "it is not deployed yet", "look again once the cluster has started")]
      : orIll(checkLocalContract(rpc, contract), "contract", `see ${layout.log("chain")}`),
    ...nodes.map(({ number }) => {
      const node = { name: nodeName(number), member: { endpoint: nodeUrl(record, number) } };
      return lookAtClients(node, timeoutMs, `see ${layout.log(node.name)}`);
    }),
    dockerSocket === undefined ? [] : lookAtEngine(dockerSocket),
  ];
  return [lookAtProcesses(record, layout), ...(await Promise.all(looks)).flat()];
}

export async function checkLocalContract(
  rpc: Endpoint,
  contract: string,
): Promise<readonly Diagnosis[]> {
  const { members } = await openContract([rpc], contract).read();
  return [well("contract", `${contract} lists ${members.length} members`)];
}

/** The record forgets a process that has ended, so the names follow from what a cluster needs. */
export function lookAtProcesses(
  { nodes, processes }: Pick<ClusterRecord, "nodes" | "processes">,
  { dataDir }: Pick<Layout, "dataDir">,
): Diagnosis {
  const running = processes.filter(isRunning).map(({ name }) => name);
  const needed = ["chain", "simulator", ...nodes.map(({ number }) => nodeName(number))];
  const ended = needed.filter((name) => !running.includes(name));
  if (ended.length === 0)
    return well("local cluster", `${running.length} processes run on ${dataDir}`);
  return ill("local cluster", `ended: ${ended.join(", ")}`, healing);
}

const healing =
  "`dstack-cluster fault heal` starts what `fault` has ended; `stop` and `start` all else";
