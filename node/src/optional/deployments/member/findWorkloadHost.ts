/** Finds the environment of a member's workloads: engine, machine and networks. */
import { createHash } from "node:crypto";
import { z } from "../../../framework/service.ts";
import type { Capacity } from "../tables.ts";
import type { WorkloadHost } from "./containers.ts";
import { createEngineClient, type Engine, EngineError } from "./engine.ts";
import { inspectMachine } from "./machine.ts";
import { createNetworks } from "./networks.ts";

/** The share of the machine's memory for workloads. The rest is for the node and the system. */
const workloadMemoryShare = 0.8;

const infoSchema = z.object({ NCPU: z.number().positive(), MemTotal: z.number().positive() });

type MemberIdentity = {
  readonly endpoint: string;
  /** A folder on this member's disk. */
  readonly folder: string;
};

/**
 * @param socket the path of the engine's socket
 * @param configuredMemoryMb the memory for workloads, if the operator has configured it
 * @throws EngineError if the engine does not respond, or if it is Podman
 */
export async function findWorkloadHost(
  socket: string,
  { endpoint, folder }: MemberIdentity,
  configuredMemoryMb: number | null = null,
): Promise<{ readonly workloadHost: WorkloadHost; readonly capacity: Capacity }> {
  const engine = createEngineClient(socket);
  const info = infoSchema.safeParse(await engine.json("GET", "/info"));
  if (!info.success) throw new EngineError(0, `the server at ${socket} is not a container engine`);
  await refusePodman(engine, socket);
  const { NCPU, MemTotal } = info.data;
  const machine = await inspectMachine(engine, endpoint);
  // Identify the node by its folder. Nodes may share an engine, and local clusters may even share wallets and a
  // contract, but no two nodes share a folder.
  const nodeId = createHash("sha256")
    .update(machine.toEnginePath(folder))
    .digest("hex")
    .slice(0, 16);
  const label = `dstack-cluster.node=${nodeId}`;
  const networks = createNetworks(engine, nodeId, label);
  const totalMb = MemTotal / 2 ** 20;
  const memoryMb = Math.floor(
    Math.min(configuredMemoryMb ?? totalMb * workloadMemoryShare, totalMb),
  );
  return {
    workloadHost: { engine, machine, networks, label, endpoint },
    capacity: { cpu: NCPU, memoryMb },
  };
}

/**
 * Podman implements Docker's API, but ignores the options that isolate workloads from each other and from the internet.
 */
async function refusePodman(engine: Engine, socket: string): Promise<void> {
  type Version = { readonly Components?: readonly { readonly Name: string }[] | null };
  const { Components } = await engine.json<Version>("GET", "/version");
  if (Components?.some(({ Name }) => /podman/i.test(Name))) {
    const problem = "is Podman, which does not isolate the networks of workloads";
    throw new EngineError(0, `the engine at ${socket} ${problem}; expected Docker's Engine`);
  }
}
