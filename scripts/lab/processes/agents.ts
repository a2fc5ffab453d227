/** The simulated guest agents of a cluster of processes. */
import { existsSync } from "node:fs";
import { rename } from "node:fs/promises";
import { ChangeError } from "../../lib/failure.ts";
import type { FaultRequest, Note } from "../../local/control/words.ts";
import { agentsName } from "../../local/nodes.ts";
import { nodeName } from "../../target/addresses.ts";
import { guestSocket, type Layout } from "../../target/layout.ts";
import { recordOfRunning } from "../../target/runningCluster.ts";
import type { AgentFaults } from "../faultInjector.ts";

const away = ".away";

export function localAgents(
  layout: Layout,
  { carryOut }: Starter,
  say: (line: string) => void,
): AgentFaults {
  const socketOf = (number: number) =>
    guestSocket(recordOfRunning(layout).socketDir, nodeName(number));

  async function bringSocketsBack(): Promise<boolean> {
    let any = false;
    for (const { number } of recordOfRunning(layout).nodes) {
      const socket = socketOf(number);
      if (!existsSync(`${socket}${away}`)) continue;
      await rename(`${socket}${away}`, socket);
      say(`${nodeName(number)}'s guest agent is back`);
      any = true;
    }
    return any;
  }

  return {
    stop: () => carryOut({ kind: "part-fault", act: "stop-agents" }),
    async hide(number) {
      const name = nodeName(number);
      const socket = socketOf(number);
      if (!existsSync(socket))
        throw new ChangeError(`${name}'s guest agent is already unreachable`);
      // The agent goes on listening, under a name that nobody looks for.
      await rename(socket, `${socket}${away}`);
      say(`${name}'s guest agent is away`);
    },
    async restore() {
      const any = await bringSocketsBack();
      const theyRun = recordOfRunning(layout).processes.some(({ name }) => name === agentsName);
      if (!theyRun) await carryOut({ kind: "part-fault", act: "start-agents" });
      return any || !theyRun;
    },
  };
}

/** The part that runs the processes: in this process, or at the other end of a socket. */
export type Starter = {
  carryOut(request: FaultRequest): Promise<void>;
  notes(): Promise<readonly Note[]>;
};
