/** The node's side of the sockets that it shares with a relay. `relayProgram.ts` describes the protocol. */
import { once } from "node:events";
import { rm } from "node:fs/promises";
import { connect, createServer, type Socket } from "node:net";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import type { RelayEntrance, RelayEntranceOptions, Route } from "../../framework/streams.ts";
import { createMemberEnd, readLine, type StreamEnd } from "./ends.ts";

export const relayProgramPath = fileURLToPath(new URL("./relayProgram.ts", import.meta.url));
export const nodeSocket = "node.sock";
export const relaySocket = "relay.sock";
export const done = "ok";
export const lineMsMax = 10_000;

export async function openRelayEntrance(
  passEnd: (end: StreamEnd, name: string, routes: readonly Route[]) => Promise<void>,
  { folder, name, routes }: RelayEntranceOptions,
): Promise<RelayEntrance> {
  const server = createServer(async (socket) => {
    socket.on("error", () => socket.destroy());
    const port = await readLine(socket, lineMsMax);
    if (port === null) socket.destroy();
    else await passEnd(createMemberEnd(socket), name, routes(Number(port)));
  });
  const path = join(folder, nodeSocket);
  await rm(path, { force: true });
  await once(server.listen(path), "listening");
  return {
    async listenOn(ports) {
      const socket = await sendToRelay(folder, ["listen", ...ports].join(" "), lineMsMax);
      socket.destroy();
    },
    close: () => void server.close(),
  };
}

/**
 * @returns the connection, once the relay has executed the command
 * @throws Error if the relay is not running, or the command failed
 */
export async function sendToRelay(folder: string, line: string, msMax: number): Promise<Socket> {
  const socket = connect(join(folder, relaySocket));
  socket.on("error", () => socket.destroy());
  socket.write(`${line}\n`);
  if ((await readLine(socket, msMax)) === done) return socket;
  socket.destroy();
  throw new Error("the relay does not respond");
}
