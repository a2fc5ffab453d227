/** Finds the environment of a member's workloads: engine, machine and networks. */
import { createHash } from "node:crypto";
import { z } from "../../../framework/service.ts";
import type { Capacity } from "../tables.ts";
import type { WorkloadHost } from "./containers.ts";
import { type Engine, EngineError, engineAt } from "./engine.ts";
import { machineOf } from "./machine.ts";
import { networksOf } from "./networks.ts";

/** The share of the machine's memory for workloads. The rest is for the node and the system. */
const lentShare = 0.8;

const infoShape = z.object({ NCPU: z.number().positive(), MemTotal: z.number().positive() });

type MemberIdentity = {
  readonly endpoint: string;
  /** On this member's disk. */
  readonly folder: string;
};

/**
 * @param socket the engine's @param lentMb the memory for workloads, if the operator has said how much
 * @throws EngineError while it does not answer, or if it is Podman
 */
export async function findWorkloadHost(
  socket: string,
  { endpoint, folder }: MemberIdentity,
  lentMb: number | null = null,
): Promise<{ readonly workloadHost: WorkloadHost; readonly capacity: Capacity }> {
  const engine = engineAt(socket);
  const info = infoShape.safeParse(await engine.json("GET", "/info"));
  if (!info.success) throw new EngineError(0, `what is at ${socket} is no container engine`);
  await refusePodman(engine, socket);
  const { NCPU, MemTotal } = info.data;
  const machine = await machineOf(engine, endpoint);
  // Nodes may share an engine, and local clusters even their wallets and contract. But no two nodes share a folder.
  const node = createHash("sha256").update(machine.seen(folder)).digest("hex").slice(0, 16);
  const label = `dstack-cluster.node=${node}`;
  const networks = networksOf(engine, node, label);
  const totalMb = MemTotal / 2 ** 20;
  const memoryMb = Math.floor(Math.min(lentMb ?? totalMb * lentShare, totalMb));
  return {
    workloadHost: { engine, machine, networks, label, endpoint },
    capacity: { cpu: NCPU, memoryMb },
  };
}

/** Podman speaks Docker's API, but passes over the options that keep workloads apart and away from the world. */
async function refusePodman(engine: Engine, socket: string): Promise<void> {
  type Version = { readonly Components?: readonly { readonly Name: string }[] | null };
  const { Components } = await engine.json<Version>("GET", "/version");
  if (Components?.some(({ Name }) => /podman/i.test(Name))) {
    const problem = "is Podman, which does not isolate the networks of workloads";
    throw new EngineError(0, `the engine at ${socket} ${problem}; expected Docker's Engine`);
  }
}
