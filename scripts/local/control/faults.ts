/** Faults that only the starter, as the parent of the processes, can inject or heal. Each is a single step. */

import { ChangeError } from "../../lib/failure.ts";
import { waitUntilStopped } from "../../lib/stopped.ts";
import type { Supervisor } from "../../lib/supervisor.ts";
import { nodeName } from "../../target/addresses.ts";
import type { Cluster, Faults } from "../clusterType.ts";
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
  readonly levers: FaultInjection | null;
  readonly supervisor: Pick<Supervisor, "start" | "signal" | "ended" | "isRunning">;
  readonly report: (line: string) => void;
};

export function createFaults(
  cluster: ClusterControls,
  { levers, supervisor, report }: FaultDependencies,
): Faults {
  const clones = createClones(levers, supervisor);
  return {
    async execute(request) {
      const description = await execute(request);
      report(`fault      ${description}`);
      return description;
    },
    notes: () => cluster.positions().flatMap((position) => listNodeFaults(position + 1)),
  };

  function execute(request: FaultRequest): Promise<string> {
    if (request.kind === "node-fault") return applyNodeFault(request.act, request.number);
    if (request.kind === "part-fault") return applyClusterFault(request.act);
    for (const number of request.numbers) requireNode(number);
    return requireFaultInjection(levers).applyFault(request);
  }

  async function applyNodeFault(act: NodeAction, number: number): Promise<string> {
    // The clone's node may have left meanwhile.
    if (act === "end-clone") return clones.end(number);
    const name = nodeName(number);
    const node = requireNode(number);
    if (act === "clone") return clones.start(number);
    if (act === "start") {
      if (node.pid() !== null) return `${name} runs already`;
      await cluster.restart(number - 1);
      return `${name} started`;
    }
    const pid = node.pid();
    if (pid === null) return `${name} does not run`;
    const [signal, done] = signalsByAction[act];
    await cluster.kill(number - 1, signal);
    if (act === "pause") await waitUntilStopped(pid);
    return `${name} ${done}`;
  }

  function requireNode(number: number) {
    const positions = cluster.positions();
    const node = cluster.nodes[number - 1];
    if (node !== undefined && positions.includes(number - 1)) return node;
    const names = positions.map((position) => nodeName(position + 1)).join(", ");
    throw new ChangeError(`${nodeName(number)} is unknown; expected one of ${names}`);
  }

  async function applyClusterFault(act: ClusterAction): Promise<string> {
    switch (act) {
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
        // Without fault injection, there is nothing to undo.
        await levers?.clearFaults();
        return "links, RPC endpoints and clocks are as they should be";
    }
  }

  function listNodeFaults(number: number): readonly NodeFaultLabel[] {
    const marks = [...clones.marksOn(number), ...(levers?.marksOn(number) ?? [])];
    return marks.map((mark) => ({ number, ...mark }));
  }
}

/** Clones: second processes of nodes. The supervisor stops them in the same way as the originals. */
function createClones(
  levers: FaultDependencies["levers"],
  supervisor: FaultDependencies["supervisor"],
) {
  return {
    async start(number: number): Promise<string> {
      const name = cloneName(number);
      if (supervisor.isRunning(name)) throw new ChangeError(`${name} runs already`);
      const command = requireFaultInjection(levers).clone(number);
      await supervisor.start({ name, command, restartCode: null });
      return `${name} started beside ${nodeName(number)}`;
    },
    async end(number: number): Promise<string> {
      const name = cloneName(number);
      if (!supervisor.isRunning(name)) return `${name} has ended by itself`;
      supervisor.signal(name, "SIGKILL");
      await supervisor.ended(name);
      return `${name} ended`;
    },
    marksOn: (number: number): readonly FaultLabel[] =>
      supervisor.isRunning(cloneName(number)) ? [clonedMark] : [],
  };
}

export const clonedMark: FaultLabel = { text: "a clone beside it", hampers: true };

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

function requireFaultInjection(levers: FaultInjection | null): FaultInjection {
  if (levers !== null) return levers;
  throw new ChangeError(
    "this cluster was started without fault injection; stop the cluster and start it by " +
      "`npx dstack-cluster start --faults`: its data stay",
  );
}
