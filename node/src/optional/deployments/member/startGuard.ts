/**
 * Runs a guard next to this node. A replica that must stop when its member is disconnected does not start until the
 * guard is running.
 */

import { mkdir } from "node:fs/promises";
import { connect } from "node:net";
import { join, resolve } from "node:path";
import { setTimeout as pause } from "node:timers/promises";
import type { Replica } from "../tables.ts";
import { createNamedContainer, emptyComposeLabels, type WorkloadHost } from "./containers.ts";
import {
  guardIdleMs,
  guardLabel,
  guardProgramPath,
  guardRole,
  guardSocket,
  nowMs,
  removeGuards,
} from "./guard.ts";
import { buildHelperConfig } from "./helperContainer.ts";

export type GuardClient = {
  /**
   * Sends the guard the time of this member's last accepted heartbeat. Starts a guard if none is running.
   *
   * @throws Error with the reason why the guard cannot work
   */
  update(workloadHost: WorkloadHost): Promise<void>;
  /**
   * Resolves once the guard is running and the cluster has accepted a recent heartbeat. Create the container before
   * this call, and start it afterwards: the guard then removes the container if this process hangs in between.
   *
   * @throws Error that names the unmet condition
   */
  waitUntilSafeToStart(replica: Replica): Promise<void>;
};

const responseTimeoutMs = 2_000;
const startMsMax = 30_000;
const pollIntervalMs = 100;

type GuardOptions = {
  /** The engine's socket. */
  readonly socket: string;
  /** A folder on this member's disk. */
  readonly folder: string;
  /** The time of the last heartbeat that the cluster accepted, on the clock of `nowMs`. */
  readonly lastHeartbeatMs: () => number;
};

export function createGuardClient({ socket, folder, lastHeartbeatMs }: GuardOptions): GuardClient {
  let respondedAtMs = Number.NEGATIVE_INFINITY;
  const isGuardAlive = () => nowMs() - respondedAtMs < guardIdleMs / 2;

  async function pingGuard(): Promise<boolean> {
    const sentAtMs = nowMs();
    const response = await sendToGuard(join(folder, guardSocket), String(lastHeartbeatMs()));
    if (response === null) return false;
    if (response !== guardRole) throw new Error(`its guard: ${response}`);
    respondedAtMs = sentAtMs;
    return true;
  }

  return {
    async update(workloadHost) {
      if (await pingGuard()) return;
      await mkdir(folder, { recursive: true });
      await startGuardContainer(workloadHost, {
        socket: resolve(socket),
        folder: resolve(folder),
        lastHeartbeatMs,
      });
      for (const startedMs = nowMs(); !(await pingGuard()); await pause(pollIntervalMs)) {
        if (nowMs() - startedMs > startMsMax)
          throw new Error("the guard was started, but does not respond");
      }
    },
    async waitUntilSafeToStart({ stopAfterDisconnectMs }) {
      if (stopAfterDisconnectMs === null) return;
      for (const waitStartMs = nowMs(); !isGuardAlive(); await pause(pollIntervalMs)) {
        if (nowMs() - waitStartMs > startMsMax) throw new Error("its guard did not start");
      }
      if (nowMs() - lastHeartbeatMs() < stopAfterDisconnectMs) return;
      throw new Error("this member is disconnected from the cluster");
    },
  };
}

/** @returns `guardRole` if the guard is working, or the reason why it is not; null if no guard has responded */
function sendToGuard(path: string, text: string): Promise<string | null> {
  return new Promise((resolve) => {
    const socket = connect(path, () => socket.write(text));
    socket.setTimeout(responseTimeoutMs, () => socket.destroy());
    socket.on("data", (data) => resolve(String(data)));
    socket.on("error", () => socket.destroy());
    socket.on("close", () => resolve(null));
  });
}

/**
 * Starts the guard in a container, which the engine restarts if it is killed. So a service manager that kills this node
 * with all its child processes leaves the guard running.
 */
async function startGuardContainer(
  { engine, machine, label }: WorkloadHost,
  guardOptions: GuardOptions,
): Promise<void> {
  const { socket, folder, lastHeartbeatMs } = guardOptions;
  const command = [guardProgramPath, guardRole, socket, label, String(lastHeartbeatMs())];
  const body = {
    ...(await buildHelperConfig({ engine, machine }, { command, folder, sharedPaths: [socket] })),
    Labels: { ...emptyComposeLabels, [guardLabel]: label },
  };
  // Removes a guard that hangs, or could not be started.
  await removeGuards(engine, label);
  const id = await createNamedContainer({ engine, label }, "dstack-cluster-guard", body);
  await engine.bytes("POST", `/containers/${id}/start`);
}
