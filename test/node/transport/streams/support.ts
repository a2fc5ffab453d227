import { connect, createServer, type Socket } from "node:net";
import { onTestFinished } from "vitest";
import type { BootKey, MemberId } from "../../../../node/src/consensus/state/ids.ts";
import type { Route } from "../../../../node/src/framework/streams.ts";
import type { Limits } from "../../../../node/src/transport/limits.ts";
import { createStreams } from "../../../../node/src/transport/streams/streams.ts";
import { listenLocally } from "../../../support/servers.ts";
import { alice, bob, connectPeers, startPeer } from "../support.ts";

/** @returns the port of a server that is closed when the test ends */
export async function serve(onSocket: (socket: Socket) => void): Promise<number> {
  const server = createServer({ allowHalfOpen: true, pauseOnConnect: true }, (socket) => {
    onSocket(socket.on("error", () => undefined));
  });
  return await listenLocally(server);
}

export function connectClient(port: number, host = "127.0.0.1"): Socket {
  const socket = connect({ host, port, allowHalfOpen: true }).on("error", () => undefined);
  onTestFinished(() => void socket.destroy());
  return socket;
}

/** All that a socket receives, followed by the code of its error, if it had one. */
export function readAll(socket: Socket): Promise<string> {
  return new Promise((resolve) => {
    let text = "";
    socket.on("data", (chunk) => {
      text += chunk.toString("latin1");
    });
    socket.on("end", () => resolve(text));
    socket.on("error", (error: NodeJS.ErrnoException) => resolve(`${text}<${error.code}>`));
    socket.resume();
  });
}

export type Side = Awaited<ReturnType<typeof startSide>>;

export async function startSide(self: MemberId, limits: Partial<Limits> = {}) {
  const peer = await startPeer(self, { limits: { streamSweepMs: 10, ...limits } });
  /** The valid boots, in this member's view. */
  const boots = new Map<MemberId, BootKey>([[self, peer.boot.bootKey]]);
  const counts = new Map<string, number>();
  const streams = createStreams({
    identity: peer.identity,
    self,
    access: peer.peers.forStreams,
    findBoot: (member) => boots.get(member) ?? null,
    count: (name, labels, by = 1) => {
      const key = [name, ...Object.values(labels ?? {})].join(" ");
      counts.set(key, (counts.get(key) ?? 0) + by);
    },
  });
  onTestFinished(streams.close);
  return {
    ...peer,
    boots,
    streams,
    counted: (key: string) => counts.get(key) ?? 0,
    /** Starts a program beside this member, and offers its port. */
    async offer(name: string, onSocket: (socket: Socket) => void): Promise<void> {
      const port = await serve(onSocket);
      streams.offer(name, () => ({ host: "127.0.0.1", port }));
    },
    /** @returns the port of an entrance at this member */
    entrance(name: string, ...members: readonly MemberId[]): Promise<number> {
      const routes = members.map((member): Route => ({ member, target: "" }));
      return serve((socket) => void streams.pass(socket, name, routes));
    },
  };
}

export async function startPair(
  aliceLimits: Partial<Limits> = {},
  bobLimits: Partial<Limits> = {},
) {
  const [a, b] = await Promise.all([startSide(alice, aliceLimits), startSide(bob, bobLimits)]);
  a.boots.set(bob, b.boot.bootKey);
  b.boots.set(alice, a.boot.bootKey);
  await connectPeers(a, b);
  return { a, b };
}

export function echo(socket: Socket): void {
  socket.pipe(socket);
}
