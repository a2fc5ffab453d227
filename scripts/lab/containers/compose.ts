/** A cluster that compose has started. Docker carries out its faults. */

import { findContracts } from "../../contracts/contracts.ts";
import { handOver } from "../../local/chain/blocks.ts";
import { nodeName } from "../../target/addresses.ts";
import { castEndpoint } from "../../target/docker/cast.ts";
import { contractOf } from "../../target/docker/contract.ts";
import { type NodePart, nodeIn, partsOf } from "../../target/docker/parts.ts";
import { type Breakable, type DiskFaults, type NodeFaults, noSavedDisk } from "../breakable.ts";
import { containerAgents } from "./agents.ts";
import { containerChain } from "./chain.ts";
import { containerClones } from "./clones.ts";
import { kill, pause, start, unpause } from "./containers.ts";
import type { Extras } from "./extras.ts";
import { containerLevers } from "./levers.ts";
import { observe } from "./observe.ts";
import { openProject } from "./project.ts";
import { copyDisk, emptyDisk, isSaved, restoreDisk } from "./volumes.ts";

type Say = (line: string) => void;

/** @throws ChangeError if the project's containers are no cluster */
export async function openCompose(
  project: string,
  say: Say,
  extras: Extras | null = null,
): Promise<Breakable> {
  const parts = await partsOf(project);
  const partsNow = () => partsOf(project);
  const { networkOf } = openProject({ name: project });
  const numbers = parts.nodes.map(({ number }) => number);
  const meshes = extras?.meshes ?? [{ network: networkOf("mesh"), numbers }];
  const rpc = extras?.rpc ?? castEndpoint(parts.chain.name);
  // Names and volumes do not change while docker only starts and stops containers.
  const node = (number: number) => nodeIn(parts, number);
  const urlOf = (number: number) => node(number).environment.get("ENDPOINT") ?? "";
  let contract: Promise<string> | null = null;
  const contractNow = () => {
    contract ??= contractOf(parts.nodes);
    return contract;
  };
  const { marksOn, ...levers } = containerLevers({ partsNow, meshes, extras, say });
  return {
    look: async () => observe(await partsNow(), rpc, marksOn),
    contracts: async () => findContracts(rpc, await contractNow()),
    nodes: containerNodes(node, say),
    clones: containerClones({
      project,
      partsNow,
      back: networkOf("back"),
      meshes,
      ended: extras?.cloneEnded ?? (async () => undefined),
      say,
    }),
    disks: containerDisks(node, say),
    chain: containerChain({ container: parts.chain.name, rpc, contractNow, say }),
    agents: containerAgents({ partsNow, say }),
    ...levers,
    handOver: async (leader, successor) =>
      handOver(rpc, {
        contract: await contractNow(),
        leader: urlOf(leader),
        successor: urlOf(successor),
      }),
  };
}

type FindNode = (number: number) => NodePart;

function containerNodes(node: FindNode, say: Say): NodeFaults {
  const doing =
    (act: (container: string) => Promise<void>, done: string) => async (number: number) => {
      await act(node(number).name);
      say(`${nodeName(number)} ${done}`);
    };
  return {
    kill: doing(kill, "killed"),
    async start(number) {
      const { holder } = node(number);
      // Docker starts no container in the network of one that is down.
      if (holder !== undefined) await start(holder);
      await doing(start, "started")(number);
    },
    pause: doing(pause, "paused"),
    resume: doing(unpause, "resumed"),
  };
}

function containerDisks(node: FindNode, say: Say): DiskFaults {
  return {
    async save(number) {
      await copyDisk(node(number), "saved");
      say(`${nodeName(number)}'s disk kept, until \`docker compose down --volumes\``);
    },
    async requireSaved(number) {
      if (!(await isSaved(node(number)))) throw noSavedDisk(number);
    },
    restore: (number) => restoreDisk(node(number)),
    wipe: (number) => emptyDisk(node(number)),
  };
}
