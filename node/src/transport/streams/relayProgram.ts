/**
 * The program of a relay: a container that carries TCP connections between a container network and its node, which is
 * not on that network. It runs in a folder that only it and the node can see, and that holds two Unix sockets.
 *
 * Each connection on these sockets begins with a line. A Unix socket cannot be reset, so the data that follows is
 * framed as between members (see `ends.ts`), and a stream that was cut never looks complete.
 *
 * - To the node, `PORT`: a client has connected to this port of the relay.
 * - To the relay, `listen PORT...`: listen on exactly these ports.
 * - To the relay, `connect HOST PORT`: connect to a container on the relay's network.
 */
import { resolve4 } from "node:dns/promises";
import { once } from "node:events";
import { rm } from "node:fs/promises";
import { connect, createServer, isIPv4, type Server, type Socket } from "node:net";
import { createLocalEnd, createMemberEnd, readLine } from "./ends.ts";
import { createPacer, relay } from "./relay.ts";
import { done, lineMsMax, nodeSocket, relaySocket } from "./relaySockets.ts";

/** Above the node's own limit for a name, and low enough for the relay's memory. */
const connectionsMax = 512;
const servers = new Map<number, Server>();
const relayOptions = { pacer: createPacer(), onBytes: () => undefined };
let clientCount = 0;

async function serveNode(node: Socket): Promise<void> {
  const [command, ...words] = (await readLine(node, lineMsMax, 4_096))?.split(" ") ?? [];
  if (command === "listen") {
    await listenOn(words.map(Number));
    node.end(`${done}\n`);
    return;
  }
  const [name = "", port] = words;
  if (command !== "connect") throw new Error("unknown command");
  // The engine's resolver knows the containers of this network.
  const [host = ""] = isIPv4(name) ? [name] : await resolve4(name);
  const target = connect({ host, port: Number(port), allowHalfOpen: true, noDelay: true });
  target.on("error", () => target.destroy());
  await once(target, "connect");
  node.write(`${done}\n`);
  await relay(createLocalEnd(target), createMemberEnd(node), relayOptions);
}

/** Connections stay open when their port is closed. */
async function listenOn(ports: readonly number[]): Promise<void> {
  for (const [port, server] of servers) {
    if (ports.includes(port)) continue;
    servers.delete(port);
    server.close();
  }
  for (const port of ports) {
    if (servers.has(port)) continue;
    const options = { allowHalfOpen: true, pauseOnConnect: true, noDelay: true, keepAlive: true };
    const server = createServer(options, (client) => void serveClient(client, port));
    await once(server.listen(port, "0.0.0.0"), "listening");
    servers.set(port, server);
  }
}

async function serveClient(client: Socket, port: number): Promise<void> {
  client.on("error", () => client.destroy());
  const clientEnd = createLocalEnd(client);
  if (clientCount >= connectionsMax) return clientEnd.abort();
  clientCount += 1;
  const node = connect(nodeSocket);
  node.on("error", () => node.destroy());
  node.write(`${port}\n`);
  await relay(clientEnd, createMemberEnd(node), relayOptions);
  clientCount -= 1;
}

await rm(relaySocket, { force: true });
createServer((node) => {
  node.on("error", () => node.destroy());
  serveNode(node).catch(() => node.destroy());
}).listen(relaySocket);
