/** A cluster that compose has started. Its faults are injected through Docker. */

import { nodeName } from "../../clusterAccess/addresses.ts";
import { castEndpoint } from "../../clusterAccess/docker/cast.ts";
import {
  findContainers,
  findNodeContainer,
  type NodeContainer,
} from "../../clusterAccess/docker/clusterContainers.ts";
import { readContractAddress } from "../../clusterAccess/docker/contract.ts";
import { pauseContainer } from "../../clusterAccess/docker/pause.ts";
import { handOver } from "../../local/chain/blocks.ts";
import {
  type DiskFaults,
  type FaultInjector,
  type NodeFaults,
  noSavedDiskError,
} from "../faultInjector.ts";
import { findContracts } from "../findContracts.ts";
import { containerAgents } from "./agents.ts";
import { containerChain } from "./chain.ts";
import { containerClones } from "./clones.ts";
import { kill, start, unpause } from "./containers.ts";
import type { FaultExtensions } from "./extras.ts";
import { createContainerNetworkFaults } from "./networkFaults.ts";
import { observe } from "./observe.ts";
import { openProject } from "./project.ts";
import { copyDisk, emptyDisk, isSaved, restoreDisk } from "./volumes.ts";

type Log = (line: string) => void;

/** @throws ChangeError if the project's containers are not a cluster */
export async function openCompose(
  project: string,
  log: Log,
  extras: FaultExtensions | null = null,
): Promise<FaultInjector> {
  const containers = await findContainers(project);
  const inspect = () => findContainers(project);
  const { networkName: networkOf } = openProject({ name: project });
  const numbers = containers.nodes.map(({ number }) => number);
  const meshes = extras?.meshes ?? [{ network: networkOf("mesh"), numbers }];
  const rpc = extras?.rpc ?? castEndpoint(containers.chain.name);
  // The cached containers stay valid, because starting and stopping them changes neither names nor volumes.
  const node = (number: number) => findNodeContainer(containers, number);
  const nodeUrl = (number: number) => node(number).environment.get("ENDPOINT") ?? "";
  let contract: Promise<string> | null = null;
  const getContract = () => {
    contract ??= readContractAddress(containers.nodes);
    return contract;
  };
  const { listFaultLabels, ...networkFaults } = createContainerNetworkFaults({
    inspect,
    meshes,
    extras,
    log,
  });
  return {
    observe: async () => observe(await inspect(), rpc, listFaultLabels),
    contracts: async () => findContracts(rpc, await getContract()),
    nodes: containerNodes(node, log),
    clones: containerClones({
      project,
      inspect,
      chainNetwork: networkOf("back"),
      meshes,
      onEnded: extras?.onCloneExit ?? (async () => undefined),
      log,
    }),
    disks: containerDisks(node, log),
    chain: containerChain({ container: containers.chain.name, rpc, getContract, log }),
    agents: containerAgents({ inspect, log }),
    ...networkFaults,
    handOver: async (leader, successor) =>
      handOver(rpc, {
        contract: await getContract(),
        leader: nodeUrl(leader),
        successor: nodeUrl(successor),
      }),
  };
}

type FindNode = (number: number) => NodeContainer;

export function containerNodes(node: FindNode, log: Log): NodeFaults {
  const withLogging =
    (action: (container: string) => Promise<void>, pastTenseVerb: string) =>
    async (number: number) => {
      await action(node(number).name);
      log(`${nodeName(number)} ${pastTenseVerb}`);
    };
  return {
    kill: withLogging(kill, "killed"),
    async start(number) {
      const { networkOwner } = node(number);
      // Docker cannot start a container that shares the network namespace of a stopped container.
      if (networkOwner !== undefined) await start(networkOwner);
      await withLogging(start, "started")(number);
    },
    pause: withLogging(pauseContainer, "paused"),
    resume: withLogging(unpause, "resumed"),
  };
}

function containerDisks(node: FindNode, log: Log): DiskFaults {
  return {
    async save(number) {
      await copyDisk(node(number), "saved");
      log(`${nodeName(number)}'s disk saved, until \`docker compose down --volumes\``);
    },
    async requireSaved(number) {
      if (!(await isSaved(node(number)))) throw noSavedDiskError(number);
    },
    restore: (number) => restoreDisk(node(number)),
    wipe: (number) => emptyDisk(node(number)),
  };
}
