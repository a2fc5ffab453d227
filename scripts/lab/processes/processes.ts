/**
 * Fault injection for the cluster that `npm start` runs. Faults are sent to its supervisor process, or applied directly to
 * its disks.
 */

import { existsSync } from "node:fs";
import { rename, rm } from "node:fs/promises";
import { join } from "node:path";
import { createRpcEndpoint } from "../../../node/src/chain/endpoints/rpc.ts";
import { makePrivateFolder } from "../../../node/src/lib/folder.ts";
import { localRpcUrl, nodeName, nodeUrl } from "../../clusterAccess/addresses.ts";
import type { Layout } from "../../clusterAccess/layout.ts";
import { requireRunningRecord } from "../../clusterAccess/runningCluster.ts";
import { ChangeError } from "../../lib/failure.ts";
import { pollUntil } from "../../lib/wait.ts";
import { createBlockControls, handOver } from "../../local/chain/blocks.ts";
import { cloneName } from "../../local/control/faults.ts";
import { fetchStatus } from "../../local/members/status.ts";
import { cloneDisk, cloneUrl } from "../../local/network/faultInjection.ts";
import { copyInto, emptyFolder } from "../disks.ts";
import {
  type CloneFaults,
  cloneReadyWithinMs,
  type DiskFaults,
  type FaultInjector,
  noSavedDiskError,
} from "../faultInjector.ts";
import { localAgents, type SupervisorClient } from "./agents.ts";
import { observeProcesses, requireContract } from "./observe.ts";

const rpcTimeoutMs = 10_000;
/** The role that a node reports before it has read its role from the chain. */
const initialRole = "unregistered";

/** @throws ChangeError that says how to start a cluster, if none runs on the data directory */
export function openProcesses(
  layout: Layout,
  supervisor: SupervisorClient,
  log: (line: string) => void,
): FaultInjector {
  const { basePort, blockTimeSeconds } = requireRunningRecord(layout);
  const rpc = createRpcEndpoint(localRpcUrl(basePort), 0, rpcTimeoutMs);
  const nodeCommand = (act: "kill" | "start" | "pause" | "resume") => (number: number) =>
    supervisor.execute({ kind: "node-fault", act, number });
  const clusterCommand = (act: "stop-chain" | "start-chain" | "let-go") => () =>
    supervisor.execute({ kind: "part-fault", act });
  const getContract = async () => requireContract(requireRunningRecord(layout));
  return {
    ...observeProcesses(layout, () => supervisor.notes()),
    nodes: {
      kill: nodeCommand("kill"),
      start: nodeCommand("start"),
      pause: nodeCommand("pause"),
      resume: nodeCommand("resume"),
    },
    clones: localClones(layout, supervisor),
    disks: localDisks(layout, log),
    chain: {
      ...createBlockControls(rpc, getContract),
      stop: clusterCommand("stop-chain"),
      start: clusterCommand("start-chain"),
      blockTimeSeconds,
    },
    agents: localAgents(layout, supervisor, log),
    applyFault: supervisor.execute,
    setProvider: (number, behaviour, only) =>
      supervisor.execute({ kind: "provider", number, behaviour, only }),
    clearFaults: clusterCommand("let-go"),
    async handOver(leader, successor) {
      const record = requireRunningRecord(layout);
      await handOver(rpc, {
        contract: await getContract(),
        leader: nodeUrl(record, leader),
        successor: nodeUrl(record, successor),
      });
    },
  };
}

function localClones(layout: Layout, { execute }: SupervisorClient): CloneFaults {
  const isCloneRunning = (number: number) =>
    requireRunningRecord(layout).processes.some(({ name }) => name === cloneName(number));
  return {
    async prepare(number) {
      if (isCloneRunning(number))
        throw new ChangeError(`${cloneName(number)} is already running; \`fault heal\` stops it`);
      await copyDisk(layout.nodeDir(nodeName(number)), cloneDisk(layout, number));
    },
    async start(number) {
      await execute({ kind: "node-fault", act: "clone", number });
      const url = cloneUrl(requireRunningRecord(layout), number);
      const knowsRole = async () => ((await fetchStatus(url))?.role ?? initialRole) !== initialRole;
      await pollUntil(knowsRole, cloneReadyWithinMs);
    },
    async endAll() {
      for (const { number } of requireRunningRecord(layout).nodes.filter((node) =>
        isCloneRunning(node.number),
      )) {
        await execute({ kind: "node-fault", act: "end-clone", number });
      }
    },
  };
}

/** Disk faults for local nodes, whose disks are folders. */
export function localDisks(
  layout: Pick<Layout, "nodeDir" | "savedDir">,
  log: (line: string) => void,
): DiskFaults {
  const diskPath = (number: number) => layout.nodeDir(nodeName(number));
  const savedPath = (number: number) => join(layout.savedDir, nodeName(number));
  return {
    async save(number) {
      // The new copy replaces the old one only once it is complete.
      const temporaryPath = `${savedPath(number)}.next`;
      await copyDisk(diskPath(number), temporaryPath);
      await rm(savedPath(number), { recursive: true, force: true });
      await rename(temporaryPath, savedPath(number));
      log(`${nodeName(number)}'s disk saved in ${layout.savedDir}`);
    },
    async requireSaved(number) {
      if (!existsSync(savedPath(number))) throw noSavedDiskError(number);
    },
    async restore(number) {
      await emptyFolder(diskPath(number));
      await copyInto(savedPath(number), diskPath(number));
    },
    wipe: (number) => emptyFolder(diskPath(number)),
  };
}

/** Copies a disk into a new folder, replacing any earlier copy. The disk must not be written meanwhile. */
export async function copyDisk(from: string, to: string): Promise<void> {
  await rm(to, { recursive: true, force: true });
  await makePrivateFolder(to);
  await copyInto(from, to);
}
