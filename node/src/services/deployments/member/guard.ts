/**
 * A process in its own container beside the node. It stops the containers that must not keep running while their member is disconnected, whatever happens
 * to the node: that may be killed, hang, or wait for the chain while its workloads run.
 *
 * Safety assumes: the engine restarts this container if its process is killed, and ends a container within `endingMs`
 * of `silence.ts`, less the time that this process waits. If somebody stops or kills it by the engine's API, it stays down until its node starts another.
 */
import { rm } from "node:fs/promises";
import { createServer } from "node:net";
import { setTimeout as pause } from "node:timers/promises";
import { fileURLToPath } from "node:url";
import { getErrorMessage } from "../../../errors.ts";
import { aloneLabel, listContainers, removeContainer, type WorkloadHost } from "./containers.ts";
import { createEngineClient, type Engine } from "./engine.ts";
import { createNetworks, ignoreStatus } from "./networks.ts";

/** This file, with whatever extension it has where it is installed. */
export const program = fileURLToPath(import.meta.url);
/** The argument that starts the guard. Without it, importing this file runs nothing. */
export const role = "guard";
/** Label of the guard's container. Its value is the label of this member's other containers. */
export const guardLabel = "dstack-cluster.guard";
const ignoreMissing = ignoreStatus(404, 409);
/** A socket in its working folder, on which the node says when it was last heard. */
export const guardSocket = "guard.sock";

/** Read from a clock that all processes of a machine share, and that nobody can set. */
export const nowMs = (): number => Number(process.hrtime.bigint() / 1_000_000n);

/** Added to the time at which the node itself should have ended them. */
const graceMs = 5_000;
const pollIntervalMs = 500;
/** Time for the node to say when it was last heard, because it may know better than the start argument. */
const startDelayMs = 2_000;
/** A guard ends itself if nobody has contacted it for so long, and there is nothing to guard. */
export const unusedMs = 10_000;
const engineSilenceMsMax = 5_000;

/** @param socket the engine's @param label on this member's containers @param heardAtText by `nowMs` */
async function guard(socket: string, label: string, heardAtText: string): Promise<void> {
  let heardAtMs = Math.min(Number(heardAtText), nowMs());
  let contactedAtMs = nowMs();
  /** Why it may miss containers; null if it sees all of them. */
  let problem: string | null = null;
  const server = createServer((node) => {
    node.on("error", () => node.destroy());
    node.once("data", (data) => {
      heardAtMs = Math.max(heardAtMs, Number(data) || 0);
      contactedAtMs = nowMs();
      node.end(problem ?? role);
    });
  });
  // An earlier guard may have left the socket, or hang.
  await rm(guardSocket, { force: true });
  server.listen(guardSocket);
  const engine = createEngineClient(socket, engineSilenceMsMax);
  const workloadHost = { engine, networks: createNetworks(engine, "", label), label };
  for (let waitMs = startDelayMs; ; waitMs = pollIntervalMs) {
    await pause(waitMs);
    const left = await removeDisconnectedContainers(
      workloadHost,
      nowMs() - heardAtMs - graceMs,
    ).catch(getErrorMessage);
    problem = typeof left === "string" ? left : null;
    if (left === 0 && nowMs() - contactedAtMs > unusedMs) {
      await removeGuards(engine, label).catch(() => undefined);
    }
  }
}

/** Removes a member's guards. There is one, and if the caller runs in it, this call ends the caller. */
export async function removeGuards(engine: Engine, label: string): Promise<void> {
  const query = { all: "1", filters: JSON.stringify({ label: [`${guardLabel}=${label}`] }) };
  const all = await engine.json<{ Id: string }[]>("GET", "/containers/json", { query });
  for (const { Id } of all) {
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
  const guarded = [...(await listContainers(workloadHost, aloneLabel)).values()];
  const expired = guarded.filter(({ aloneMsMax }) => disconnectedMs >= (aloneMsMax ?? 0));
  await Promise.all(expired.map(({ id }) => removeContainer(workloadHost, id, 0)));
  return guarded.length;
}

const [, , roleArgument, socket = "", label = "", heardAtText = ""] = process.argv;
if (roleArgument === role) await guard(socket, label, heardAtText);
