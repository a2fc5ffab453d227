/**
 * Faults that only the supervisor (the `start` process) can inject or heal, because it is the parent of the cluster's
 * processes. Each request is a single action, such as killing one node.
 */

import { nodeName } from "../../clusterAccess/addresses.ts";
import { ChangeError } from "../../lib/failure.ts";
import { waitUntilStopped } from "../../lib/stopped.ts";
import type { Supervisor } from "../../lib/supervisor.ts";
import type { Cluster, Faults } from "../clusterType.ts";
import type { ProviderSet } from "../network/providerSet.ts";
import type { FaultInjection } from "./injectors.ts";
import type { FaultLabel, FaultRequest, NodeFaultLabel } from "./messages.ts";

type ClusterControls = Pick<
  Cluster,
  | "nodes"
  | "positions"
  | "kill"
  | "restart"
  | "stopChain"
  | "startChain"
  | "signalAgents"
  | "startAgents"
>;
type FaultDependencies = {
  readonly faultInjection: FaultInjection | null;
  /** `null` unless the cluster has the production shape. */
  readonly providers: Pick<ProviderSet, "set" | "heal"> | null;
  readonly supervisor: Pick<Supervisor, "start" | "signal" | "waitForExit" | "isRunning">;
  readonly report: (line: string) => void;
};

export function createFaults(
  cluster: ClusterControls,
  { faultInjection, providers, supervisor, report }: FaultDependencies,
): Faults {
  const clones = createClones(faultInjection, supervisor);
  return {
    async execute(request) {
      const description = await execute(request);
      report(`fault      ${description}`);
      return description;
    },
    listLabels: () => cluster.positions().flatMap((position) => listNodeFaults(position + 1)),
  };

  async function execute(request: FaultRequest): Promise<string> {
    if (request.kind === "node-fault") return applyNodeFault(request.act, request.number);
    if (request.kind === "part-fault") return applyClusterFault(request.act);
    if (request.kind === "provider")
      return requireProviders(providers).set(request.number, request.behaviour, request.only);
    for (const number of request.numbers) requireNode(number);
    return requireFaultInjection(faultInjection).applyFault(request);
  }

  async function applyNodeFault(action: NodeAction, number: number): Promise<string> {
    // The clone's node may have left meanwhile.
    if (action === "end-clone") return clones.end(number);
    const name = nodeName(number);
    const node = requireNode(number);
    if (action === "clone") return clones.start(number);
    if (action === "start") {
      if (node.pid() !== null) return `${name} is already running`;
      await cluster.restart(number - 1);
      return `${name} started`;
    }
    const pid = node.pid();
    if (pid === null) return `${name} is not running`;
    const [signal, done] = signalsByAction[action];
    await cluster.kill(number - 1, signal);
    if (action === "pause") await waitUntilStopped(pid);
    return `${name} ${done}`;
  }

  function requireNode(number: number) {
    const positions = cluster.positions();
    const node = cluster.nodes[number - 1];
    if (node !== undefined && positions.includes(number - 1)) return node;
    const names = positions.map((position) => nodeName(position + 1)).join(", ");
    throw new ChangeError(`${nodeName(number)} is unknown; expected one of ${names}`);
  }

  async function applyClusterFault(action: ClusterAction): Promise<string> {
    switch (action) {
      case "stop-chain":
        await cluster.stopChain();
        return "chain stopped";
      case "start-chain":
        await cluster.startChain();
        return "chain started";
      case "stop-agents":
        await cluster.signalAgents("SIGKILL");
        return "guest agents killed";
      case "start-agents":
        await cluster.startAgents();
        return "guest agents started";
      case "let-go":
        providers?.heal();
        await faultInjection?.clearFaults();
        return "no network, RPC or clock faults remain";
    }
  }

  function listNodeFaults(number: number): readonly NodeFaultLabel[] {
    const labels = [...clones.listLabels(number), ...(faultInjection?.listLabels(number) ?? [])];
    return labels.map((label) => ({ number, ...label }));
  }
}

/**
 * A clone is a second process of a node, which runs on a copy of its disk. The supervisor stops clones in the same way
 * as the originals.
 */
function createClones(
  faultInjection: FaultDependencies["faultInjection"],
  supervisor: FaultDependencies["supervisor"],
) {
  return {
    async start(number: number): Promise<string> {
      const name = cloneName(number);
      if (supervisor.isRunning(name)) throw new ChangeError(`${name} is already running`);
      const command = requireFaultInjection(faultInjection).clone(number);
      await supervisor.start({ name, command, restartCode: null });
      return `${name} started beside ${nodeName(number)}`;
    },
    async end(number: number): Promise<string> {
      const name = cloneName(number);
      if (!supervisor.isRunning(name)) return `${name} has already exited`;
      supervisor.signal(name, "SIGKILL");
      await supervisor.waitForExit(name);
      return `${name} ended`;
    },
    listLabels: (number: number): readonly FaultLabel[] =>
      supervisor.isRunning(cloneName(number)) ? [clonedLabel] : [],
  };
}

export const clonedLabel: FaultLabel = { text: "a clone beside it", hampers: true };

export function cloneName(number: number): string {
  return `${nodeName(number)}-clone`;
}

type NodeAction = Extract<FaultRequest, { readonly kind: "node-fault" }>["act"];
type ClusterAction = Extract<FaultRequest, { readonly kind: "part-fault" }>["act"];

const signalsByAction = {
  kill: ["SIGKILL", "killed"],
  pause: ["SIGSTOP", "paused"],
  resume: ["SIGCONT", "resumed"],
} as const;

function requireFaultInjection(faultInjection: FaultInjection | null): FaultInjection {
  if (faultInjection !== null) return faultInjection;
  throw new ChangeError(
    "this cluster was started without fault injection; stop the cluster and start it with " +
      "`npx dstack-cluster start --faults`: its data is kept",
  );
}

function requireProviders(providers: FaultDependencies["providers"]) {
  if (providers !== null) return providers;
  throw new ChangeError(
    "this cluster reads the chain without RPC providers; expected one that was started with " +
      "`npx dstack-cluster start --production`",
  );
}
