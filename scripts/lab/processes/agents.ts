/** The simulated guest agents of a cluster of processes. */
import { existsSync } from "node:fs";
import { rename } from "node:fs/promises";
import { nodeName } from "../../clusterAccess/addresses.ts";
import { guestSocket, type Layout } from "../../clusterAccess/layout.ts";
import { requireRunningRecord } from "../../clusterAccess/runningCluster.ts";
import { ChangeError } from "../../lib/failure.ts";
import type { FaultRequest, NodeFaultLabel } from "../../local/control/messages.ts";
import { agentsName } from "../../local/nodes.ts";
import type { AgentFaults } from "../faultInjector.ts";

const hiddenSuffix = ".away";

export function localAgents(
  layout: Layout,
  { execute }: SupervisorClient,
  log: (line: string) => void,
): AgentFaults {
  const socketPath = (number: number) =>
    guestSocket(requireRunningRecord(layout).socketDir, nodeName(number));

  async function restoreSockets(): Promise<boolean> {
    let restoredAny = false;
    for (const { number } of requireRunningRecord(layout).nodes) {
      const socket = socketPath(number);
      if (!existsSync(`${socket}${hiddenSuffix}`)) continue;
      await rename(`${socket}${hiddenSuffix}`, socket);
      log(`${nodeName(number)}'s guest agent is back`);
      restoredAny = true;
    }
    return restoredAny;
  }

  return {
    stop: () => execute({ kind: "part-fault", act: "stop-agents" }),
    async hide(number) {
      const name = nodeName(number);
      const socket = socketPath(number);
      if (!existsSync(socket))
        throw new ChangeError(`${name}'s guest agent is already unreachable`);
      // The agent keeps listening, but on a renamed socket that the node does not find.
      await rename(socket, `${socket}${hiddenSuffix}`);
      log(`${name}'s guest agent is unreachable`);
    },
    async restore() {
      const restoredAny = await restoreSockets();
      const areRunning = requireRunningRecord(layout).processes.some(
        ({ name }) => name === agentsName,
      );
      if (!areRunning) await execute({ kind: "part-fault", act: "start-agents" });
      return restoredAny || !areRunning;
    },
  };
}

/**
 * Access to the supervisor, which runs the cluster's processes. It is either in this process or behind the control
 * socket.
 */
export type SupervisorClient = {
  execute(request: FaultRequest): Promise<void>;
  notes(): Promise<readonly NodeFaultLabel[]>;
};
