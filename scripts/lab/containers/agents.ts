/** Faults of a Compose project's guest agents. They run in one container, with one socket per node in a volume. */

import { nodeName } from "../../clusterAccess/addresses.ts";
import { type ClusterContainers, paths } from "../../clusterAccess/docker/clusterContainers.ts";
import { docker } from "../../clusterAccess/docker/docker.ts";
import { runOnVolumes } from "../../clusterAccess/docker/runOnVolumes.ts";
import { ChangeError } from "../../lib/failure.ts";
import type { AgentFaults } from "../faultInjector.ts";
import { kill, start } from "./containers.ts";

const restoreSocketsScript =
  `for folder in ${paths.sockets}/node*; do if [ -e "$folder/dstack.sock.away" ]; then ` +
  'mv "$folder/dstack.sock.away" "$folder/dstack.sock" && echo "$folder"; fi; done';

export type AgentsOptions = {
  readonly inspect: () => Promise<ClusterContainers>;
  readonly log: (line: string) => void;
};

export function containerAgents({ inspect, log }: AgentsOptions): AgentFaults {
  return {
    async stop() {
      await kill((await inspect()).simulator.name);
      log("guest agents killed");
    },
    async hide(number) {
      const { simulator } = await inspect();
      const socket = `${paths.sockets}/${nodeName(number)}/dstack.sock`;
      // The agent keeps listening, but on a renamed socket that the node does not find.
      const script = `if [ -S ${socket} ]; then mv ${socket} ${socket}.away && echo hidden; fi`;
      const output = simulator.status === "running" ? await runShell(simulator.name, script) : "";
      if (output === "")
        throw new ChangeError(`${nodeName(number)}'s guest agent is already unreachable`);
      log(`${nodeName(number)}'s guest agent is unreachable`);
    },
    async restore() {
      const { simulator, nodes } = await inspect();
      const [node] = nodes;
      if (node === undefined) return false;
      // Restore the sockets before restarting the agents, because the restart replaces sockets that have no listener.
      const restored = await runOnVolumes(node, [restoreSocketsScript]);
      for (const [, name] of restored.matchAll(/(node\d+)$/gm)) {
        log(`${name}'s guest agent is back`);
      }
      if (simulator.status === "running") return restored !== "";
      await start(simulator.name);
      log("guest agents started");
      return true;
    },
  };
}

async function runShell(container: string, script: string): Promise<string> {
  return (await docker(["exec", container, "sh", "-c", script])).trim();
}
