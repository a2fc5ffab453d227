/** Fault injection for the cluster of a rehearsal, from a terminal in its workspace. */
import { dirname, join } from "node:path";
import { nodeName } from "../../clusterAccess/addresses.ts";
import { isStopped } from "../../lib/stopped.ts";
import { createBlockControls, fetchBlockNumber, handOver } from "../../local/chain/blocks.ts";
import type { FaultRequest } from "../../local/control/messages.ts";
import { type Observation, observeNode } from "../../local/observation.ts";
import { blockTimeSeconds } from "../../local/rehearsal/chain.ts";
import { noCvmError } from "../../local/rehearsal/faults.ts";
import {
  fetchCluster,
  type ListedCvm,
  openChain,
  orderFault,
  type RunningRehearsal,
  refuseFault,
} from "../../local/rehearsal/running.ts";
import type { FaultInjector } from "../faultInjector.ts";
import { findContracts } from "../findContracts.ts";
import { localDisks } from "./processes.ts";

export async function openRehearsal(
  rehearsal: RunningRehearsal,
  log: (line: string) => void,
): Promise<FaultInjector> {
  const rpc = openChain(rehearsal);
  const { contract, members } = await fetchCluster(rehearsal);
  const numbers = Object.fromEntries(
    members.flatMap(({ number, cvm }) => (cvm === null ? [] : [[cvm.id, number]])),
  );
  async function execute(request: FaultRequest): Promise<void> {
    log(await orderFault(rehearsal, { request, members: numbers }));
  }
  function requireCvm(name: string): ListedCvm {
    const cvm = members.find(({ number }) => nodeName(number) === name)?.cvm;
    if (cvm == null) throw noCvmError(name);
    return cvm;
  }
  const nodeCommand = (act: "kill" | "start" | "pause" | "resume") => (number: number) =>
    execute({ kind: "node-fault", act, number });
  const clusterCommand = (act: "stop-chain" | "start-chain" | "stop-agents" | "let-go") => () =>
    execute({ kind: "part-fault", act });
  const refuseClone = async () => refuseFault("clone a CVM");
  // The folder of the root certificate has the disks too, and ends with the rehearsal.
  const savedDir = join(dirname(rehearsal.root), "saved");
  return {
    observe: () => observe(rehearsal),
    contracts: () => findContracts(rpc, contract),
    nodes: {
      kill: nodeCommand("kill"),
      start: nodeCommand("start"),
      pause: nodeCommand("pause"),
      resume: nodeCommand("resume"),
    },
    clones: { prepare: refuseClone, start: refuseClone, endAll: async () => undefined },
    disks: localDisks({ savedDir, nodeDir: (name) => requireCvm(name).dataDir }, log),
    chain: {
      ...createBlockControls(rpc, async () => contract),
      stop: clusterCommand("stop-chain"),
      start: clusterCommand("start-chain"),
      blockTimeSeconds,
    },
    agents: {
      stop: clusterCommand("stop-agents"),
      hide: clusterCommand("stop-agents"),
      restore: async () => false,
    },
    applyFault: execute,
    setProvider: (number, behaviour, only) =>
      execute({ kind: "provider", number, behaviour, only }),
    clearFaults: clusterCommand("let-go"),
    handOver: (leader, successor) =>
      handOver(rpc, {
        contract,
        leader: requireCvm(nodeName(leader)).url,
        successor: requireCvm(nodeName(successor)).url,
      }),
  };
}

async function observe(rehearsal: RunningRehearsal): Promise<Observation> {
  const { members } = await fetchCluster(rehearsal);
  const observing = members.map(({ number, cvm }) => {
    const { url = "", pid = null, marks = [] } = cvm ?? {};
    if (pid === null) return observeNode({ number, url, marks, process: "down" });
    return observeNode({ number, url, marks, process: isStopped(pid) ? "paused" : "runs" });
  });
  const [nodes, head] = await Promise.all([
    Promise.all(observing),
    fetchBlockNumber(openChain(rehearsal)).catch(() => null),
  ]);
  return { nodes, head };
}
