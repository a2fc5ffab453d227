/**
 * One local address for all replicas of a deployment, wherever they run now. It forwards TCP, so any protocol works.
 *
 * The nodes do not forward this traffic themselves: it would delay the leader's own messages, and in a CVM the compose
 * hash fixes a node's ports.
 */
import { once } from "node:events";
import { connect, createServer, type Server, type Socket } from "node:net";
import { setTimeout as pause } from "node:timers/promises";
import { host } from "../../clusterAccess/ports.ts";
import { connectTls } from "../../clusterAccess/tls.ts";
import { listen, pipeSockets } from "../../connect/tunnel.ts";
import { type Result, UsageError } from "../../lib/command.ts";
import { stopRequested } from "../../lib/stopRequested.ts";
import type { Cluster } from "./open.ts";
import type { Port } from "./specOptions.ts";
import { fetchDeployment } from "./wait.ts";

/** Timeout for a connection, before the next replica is tried, and for fetching the replicas' URLs. */
const connectTimeoutMs = 3_000;
/** Shorter than the two seconds for which a replica keeps serving when it has to stop. */
const pollIntervalMs = 1_000;
/** TCP keep-alive is needed because a machine that fails does not close its connections. */
const keepAliveMs = 30_000;

type FetchUrls = () => Promise<readonly string[]>;

/** @throws UsageError for a port that the deployment does not have */
export async function forward(
  cluster: Cluster,
  { name, port: requested }: { readonly name: string; readonly port?: Port },
): Promise<Pick<Result, "document" | "text" | "ongoingWork">> {
  const { ports } = (await fetchDeployment(cluster, name)).spec;
  const port = requested?.port ?? ports[0]?.port;
  if (port === undefined || ports.every((published) => published.port !== port)) {
    const portList = ports.map((published) => published.port).join(", ") || "none";
    throw new UsageError(
      `--port: expected one of ${name}'s ports, such as 8080:8000; it has ${portList}`,
    );
  }
  const localPort = requested?.published ?? port;
  await openFront(localPort, () => fetchReplicaUrls(cluster, name, port));
  const address = `${host}:${localPort}`;
  return {
    document: { address, port },
    text: `${address} forwards to healthy replicas of ${name}, until Ctrl-C.`,
    ongoingWork: stopRequested(),
  };
}

/** The URLs at which healthy replicas serve that port of their containers. */
async function fetchReplicaUrls({ call }: Pick<Cluster, "call">, name: string, port: number) {
  const options = { params: { name }, consistency: "local", timeoutMs: connectTimeoutMs } as const;
  const { replicas } = await call("GET /api/v1/deployments/:name", options);
  return replicas
    .filter(({ state }) => state === "healthy" || state === "silent")
    .flatMap(({ urls }) =>
      urls.flatMap((published) => (published.port === port ? published.url : [])),
    );
}

/**
 * Forwards each connection to the next replica that accepts it, or closes it if none does.
 *
 * @param fetchUrls returns the replicas' URLs; if it fails, the last ones are used
 * @throws Error if the port is taken
 */
export async function openFront(port: number, fetchUrls: FetchUrls): Promise<Server> {
  let urls = await fetchUrls();
  let roundRobinIndex = 0;

  async function connectToReplica(): Promise<Socket | null> {
    roundRobinIndex = (roundRobinIndex + 1) % Math.max(1, urls.length);
    for (const url of [...urls.slice(roundRobinIndex), ...urls.slice(0, roundRobinIndex)]) {
      const replica = await connectTo(new URL(url)).catch(() => null);
      if (replica !== null) return replica;
    }
    return null;
  }

  async function forwardClient(client: Socket): Promise<void> {
    const replica = await connectToReplica();
    if (replica === null || client.destroyed) {
      client.destroy();
      replica?.destroy();
      return;
    }
    replica.setKeepAlive(true, keepAliveMs);
    pipeSockets(client, replica);
    pipeSockets(replica, client);
  }

  async function pollUrls(): Promise<void> {
    while (server.listening) {
      await pause(pollIntervalMs, undefined, { ref: false });
      urls = await fetchUrls().catch(() => urls);
    }
  }

  // A client that has sent everything may still wait for the response.
  const server = createServer({ allowHalfOpen: true }, (client) => {
    client.on("error", () => client.destroy());
    void forwardClient(client);
  });
  await listen(server, port);
  void pollUrls();
  return server;
}

/** Uses TLS if a proxy in front of the replica terminates it, as dstack's gateway does. */
async function connectTo(url: URL): Promise<Socket> {
  const signal = AbortSignal.timeout(connectTimeoutMs);
  if (url.protocol === "https:") return connectTls(url, { pin: null, signal });
  const socket = connect({ host: url.hostname, port: Number(url.port || 80), allowHalfOpen: true });
  await once(socket, "connect", { signal }).catch((error: unknown) => {
    socket.destroy();
    throw error;
  });
  return socket;
}
