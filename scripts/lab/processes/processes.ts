/** The cluster that `npm start` runs. Faults are up to its starter, or are done on its disks. */

import { existsSync } from "node:fs";
import { rename, rm } from "node:fs/promises";
import { join } from "node:path";
import { rpcEndpoint } from "../../../node/src/chain/endpoints/rpc.ts";
import { makePrivateFolder } from "../../../node/src/folder.ts";
import { findContracts } from "../../contracts/contracts.ts";
import { ChangeError } from "../../lib/failure.ts";
import { becomes } from "../../lib/wait.ts";
import { blocksOf, handOver } from "../../local/chain/blocks.ts";
import { cloneName } from "../../local/control/faults.ts";
import { statusAt } from "../../local/members/status.ts";
import { cloneDisk, cloneUrl } from "../../local/network/levers.ts";
import { nodeName, nodeUrl, rpcUrlOf } from "../../target/addresses.ts";
import type { Layout } from "../../target/layout.ts";
import { recordOfRunning } from "../../target/runningCluster.ts";
import { copyInto, emptyFolder } from "../disks.ts";
import {
  type Breakable,
  type CloneFaults,
  cloneReadyWithinMs,
  type DiskFaults,
  noSavedDiskError,
} from "../faultInjector.ts";
import { localAgents, type Starter } from "./agents.ts";
import { observe } from "./observe.ts";

const rpcTimeoutMs = 10_000;
/** The role that a node reports before it has read its place from the chain. */
const unborn = "unregistered";

/** @throws ChangeError that says how to start a cluster, if none runs on the data directory */
export function openProcesses(
  layout: Layout,
  starter: Starter,
  say: (line: string) => void,
): Breakable {
  const { basePort, blockTimeSeconds } = recordOfRunning(layout);
  const rpc = rpcEndpoint(rpcUrlOf(basePort), 0, rpcTimeoutMs);
  const order = (act: "kill" | "start" | "pause" | "resume") => (number: number) =>
    starter.carryOut({ kind: "node-fault", act, number });
  const orderPart = (act: "stop-chain" | "start-chain" | "let-go") => () =>
    starter.carryOut({ kind: "part-fault", act });
  const contractNow = async () => {
    const { deployment } = recordOfRunning(layout);
    if (deployment !== null) return deployment.contract;
    throw new ChangeError("there is no contract yet: the cluster starts");
  };
  return {
    async observe() {
      // A starter that is starting or stopping takes no requests. Then there are no faults by hand.
      const notes = await starter.notes().catch(() => []);
      return observe(recordOfRunning(layout), notes);
    },
    contracts: async () => findContracts(rpc, await contractNow()),
    nodes: {
      kill: order("kill"),
      start: order("start"),
      pause: order("pause"),
      resume: order("resume"),
    },
    clones: localClones(layout, starter),
    disks: localDisks(layout, say),
    chain: {
      ...blocksOf(rpc, contractNow),
      stop: orderPart("stop-chain"),
      start: orderPart("start-chain"),
      blockTimeSeconds,
    },
    agents: localAgents(layout, starter, say),
    pull: starter.carryOut,
    releaseLevers: orderPart("let-go"),
    async handOver(leader, successor) {
      const record = recordOfRunning(layout);
      await handOver(rpc, {
        contract: await contractNow(),
        leader: nodeUrl(record, leader),
        successor: nodeUrl(record, successor),
      });
    },
  };
}

function localClones(layout: Layout, { carryOut }: Starter): CloneFaults {
  const runs = (number: number) =>
    recordOfRunning(layout).processes.some(({ name }) => name === cloneName(number));
  return {
    async prepare(number) {
      if (runs(number)) throw new ChangeError(`${cloneName(number)} runs already; heal ends it`);
      await copyDisk(layout.nodeDir(nodeName(number)), cloneDisk(layout, number));
    },
    async start(number) {
      await carryOut({ kind: "node-fault", act: "clone", number });
      const url = cloneUrl(recordOfRunning(layout), number);
      const knowsItself = async () => ((await statusAt(url))?.role ?? unborn) !== unborn;
      await becomes(knowsItself, cloneReadyWithinMs);
    },
    async endAll() {
      for (const { number } of recordOfRunning(layout).nodes.filter((node) => runs(node.number))) {
        await carryOut({ kind: "node-fault", act: "end-clone", number });
      }
    },
  };
}

/** The disks of local nodes: folders. */
export function localDisks(layout: Layout, say: (line: string) => void): DiskFaults {
  const diskOf = (number: number) => layout.nodeDir(nodeName(number));
  const savedOf = (number: number) => join(layout.savedDir, nodeName(number));
  return {
    async save(number) {
      // The new copy replaces the old one only once it is complete.
      const next = `${savedOf(number)}.next`;
      await copyDisk(diskOf(number), next);
      await rm(savedOf(number), { recursive: true, force: true });
      await rename(next, savedOf(number));
      say(`${nodeName(number)}'s disk kept below ${layout.savedDir}`);
    },
    async requireSaved(number) {
      if (!existsSync(savedOf(number))) throw noSavedDiskError(number);
    },
    async restore(number) {
      await emptyFolder(diskOf(number));
      await copyInto(savedOf(number), diskOf(number));
    },
    wipe: (number) => emptyFolder(diskOf(number)),
  };
}

/** Copies into a folder of its own. Nobody may write to the disk meanwhile. */
export async function copyDisk(from: string, to: string): Promise<void> {
  await rm(to, { recursive: true, force: true });
  await makePrivateFolder(to);
  await copyInto(from, to);
}
