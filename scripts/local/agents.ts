/** The guest-agent simulator. Each node has its own socket, and all nodes belong to one app. */
import type { NetConnectOpts } from "node:net";
import { guestSocket, type Layout } from "../clusterAccess/layout.ts";
import { acceptsConnections, host } from "../clusterAccess/ports.ts";
import { compileCacheEnvironment } from "../lib/compileCache.ts";
import type { Service } from "../lib/supervisor.ts";
import type { Programs } from "./programs.ts";

type Agents = {
  /** The service name of the process that serves these agents. */
  readonly service: string;
  readonly socketDir: string;
  readonly nodes: readonly string[];
  /** The port of the PCCS that serves the collateral for these agents' quotes, or null if another process serves it. */
  readonly pccsPort: number | null;
  readonly generation?: number | undefined;
  readonly production?: boolean | undefined;
};

/** The simulator's options for the agent that `deploy` pins, with slow quotes. Real ones take about a second. */
export const productionAgentArgs = ["--agent-version", "0.6.5", "--quote-ms", "300"];

/** An instance's identity is derived from its node's name and the generation, so it stays the same whichever process serves it. */
export function agentsService(programs: Programs, layout: Layout, agents: Agents): Service {
  const { service, socketDir, nodes, pccsPort } = agents;
  const args = [programs.simulatorMain, "--socket-dir", socketDir];
  args.push(...nodes.flatMap((name) => ["--instance", name]));
  if (pccsPort !== null) args.push("--pccs-port", String(pccsPort), "--pccs-host", host);
  if (agents.generation) args.push("--generation", String(agents.generation));
  if (agents.production) args.push(...productionAgentArgs);
  const logFile = layout.log(service);
  return {
    name: service,
    command: { program: programs.node, args, env: compileCacheEnvironment, logFile },
    restartCode: null,
  };
}

/** Whether every instance listens, and the PCCS if there is one. */
export async function areAgentsListening(agents: Omit<Agents, "service">): Promise<boolean> {
  const { socketDir, nodes, pccsPort } = agents;
  const addresses: NetConnectOpts[] = nodes.map((name) => ({ path: guestSocket(socketDir, name) }));
  if (pccsPort !== null) addresses.push({ host, port: pccsPort });
  const listening = await Promise.all(addresses.map(acceptsConnections));
  return listening.every((listens) => listens);
}
