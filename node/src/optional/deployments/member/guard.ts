/**
 * The guard is a watchdog process in its own container next to the node. It stops the containers that must not keep
 * running while their member is disconnected. It does so even if the node is killed, hangs, or is waiting for the chain
 * while its workloads run.
 *
 * Safety assumes: the engine restarts the guard's container if its process is killed. The engine also stops a container
 * within `containerStopMs` (see `silence.ts`), minus the time that this process waits. If somebody stops or kills the guard
 * through the engine's API, it stays down until its node starts a new guard.
 */
import { rm } from "node:fs/promises";
import { createServer } from "node:net";
import { setTimeout as pause } from "node:timers/promises";
import { fileURLToPath } from "node:url";
import { getErrorMessage } from "../../../errors.ts";
import {
  disconnectLimitLabel,
  listContainers,
  removeContainer,
  type WorkloadHost,
} from "./containers.ts";
import { createEngineClient, type Engine } from "./engine.ts";
import { createNetworks, ignoreStatus } from "./networks.ts";

/** The path of this file, with the extension that it has in this installation. */
export const guardProgramPath = fileURLToPath(import.meta.url);
/** The argument that starts the guard. Without it, importing this file runs nothing. */
export const guardRole = "guard";
/** Label of the guard's container. Its value is the label of this member's other containers. */
export const guardLabel = "dstack-cluster.guard";
const ignoreMissing = ignoreStatus(404, 409);
/** A socket in the guard's working folder. The node sends the time of its last accepted heartbeat to it. */
export const guardSocket = "guard.sock";

/** Reads the monotonic clock, which all processes of a machine share and nobody can set. */
export const nowMs = (): number => Number(process.hrtime.bigint() / 1_000_000n);

/** How long the guard waits after the time at which the node itself should have stopped the containers. */
const graceMs = 5_000;
const pollIntervalMs = 500;
/**
 * Delays the first check, so that the node can send a more recent heartbeat time than the one in the start argument.
 */
const startDelayMs = 2_000;
/** A guard exits if nobody has contacted it for this long, and there are no containers to guard. */
export const guardIdleMs = 10_000;
const engineIdleTimeoutMs = 5_000;

/**
 * @param socket the path of the engine's socket
 * @param label the label on this member's containers
 * @param lastHeartbeatText the time of the last accepted heartbeat, on the clock of `nowMs`
 */
async function runGuard(socket: string, label: string, lastHeartbeatText: string): Promise<void> {
  let lastHeartbeatMs = Math.min(Number(lastHeartbeatText), nowMs());
  let contactedAtMs = nowMs();
  /** Why the guard may be missing some containers; null if it can list all of them. */
  let problem: string | null = null;
  const server = createServer((node) => {
    node.on("error", () => node.destroy());
    node.once("data", (data) => {
      lastHeartbeatMs = Math.max(lastHeartbeatMs, Number(data) || 0);
      contactedAtMs = nowMs();
      node.end(problem ?? guardRole);
    });
  });
  // An earlier guard may have left its socket behind, or may be hanging.
  await rm(guardSocket, { force: true });
  server.listen(guardSocket);
  const engine = createEngineClient(socket, engineIdleTimeoutMs);
  const workloadHost = { engine, networks: createNetworks(engine, "", label), label };
  for (let waitMs = startDelayMs; ; waitMs = pollIntervalMs) {
    await pause(waitMs);
    const countOrError = await removeDisconnectedContainers(
      workloadHost,
      nowMs() - lastHeartbeatMs - graceMs,
    ).catch(getErrorMessage);
    problem = typeof countOrError === "string" ? countOrError : null;
    if (countOrError === 0 && nowMs() - contactedAtMs > guardIdleMs) {
      await removeGuards(engine, label).catch(() => undefined);
    }
  }
}

/** Removes a member's guard containers. There is normally one. If the caller runs in it, this call kills the caller. */
export async function removeGuards(engine: Engine, label: string): Promise<void> {
  const query = { all: "1", filters: JSON.stringify({ label: [`${guardLabel}=${label}`] }) };
  const guardContainers = await engine.json<{ Id: string }[]>("GET", "/containers/json", { query });
  for (const { Id } of guardContainers) {
    await engine
      .bytes("DELETE", `/containers/${Id}`, { query: { force: "1" } })
      .catch(ignoreMissing);
  }
}

/** @returns how many containers there were to guard */
async function removeDisconnectedContainers(
  workloadHost: Pick<WorkloadHost, "engine" | "networks" | "label">,
  disconnectedMs: number,
): Promise<number> {
  const guarded = [...(await listContainers(workloadHost, disconnectLimitLabel)).values()];
  const expired = guarded.filter(
    ({ stopAfterDisconnectMs }) => disconnectedMs >= (stopAfterDisconnectMs ?? 0),
  );
  await Promise.all(expired.map(({ id }) => removeContainer(workloadHost, id, 0)));
  return guarded.length;
}

const [, , roleArgument, socket = "", label = "", lastHeartbeatText = ""] = process.argv;
if (roleArgument === guardRole) await runGuard(socket, label, lastHeartbeatText);
