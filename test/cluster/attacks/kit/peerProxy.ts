/** An attacker between two members: relays bytes, changes them, or poses as both ends. */
import { once } from "node:events";
import { connect as connectPlain, createServer, type Socket } from "node:net";
import { connect, createServer as createTlsServer, type TLSSocket } from "node:tls";
import { type BootIdentity, tlsOptions } from "../../../../node/src/transport/identity.ts";
import { listen } from "../../../../scripts/local/network/peerProxy.ts";

export type Behaviour =
  | { readonly kind: "relay"; readonly port: number }
  /** Flips one bit of every chunk after the handshake. */
  | { readonly kind: "corrupt"; readonly port: number }
  /** Terminates TLS with its own certificate on both sides, and shows this hello to the member that connects. */
  | {
      readonly kind: "terminate";
      readonly port: number;
      readonly identity: BootIdentity;
      readonly hello: Uint8Array;
    };

export type PeerProxy = {
  /** host:port */
  readonly endpoint: string;
  /** Changes the behaviour from now on, and cuts existing connections. */
  behave(behaviour: Behaviour): void;
  stop(): Promise<void>;
};

/** More than the client's part of a handshake, but less than that and a hello. */
const handshakeBytes = 4_096;

export async function startPeerProxy(first: Behaviour): Promise<PeerProxy> {
  const sockets = new Set<Socket>();
  let behaviour = first;
  const track = <S extends Socket>(socket: S): S => {
    sockets.add(socket);
    socket.setNoDelay(true);
    socket.on("error", () => undefined);
    socket.on("close", () => sockets.delete(socket));
    return socket;
  };
  const server = createServer((socket) => handleConnection(track(socket), behaviour, track));
  const port = await listen(server, "127.0.0.1");
  const cut = () => {
    for (const socket of sockets) socket.destroy();
  };
  return {
    endpoint: `127.0.0.1:${port}`,
    behave(next) {
      behaviour = next;
      cut();
    },
    async stop() {
      server.close();
      cut();
      await once(server, "close");
    },
  };
}

function handleConnection(
  socket: Socket,
  behaviour: Behaviour,
  track: <S extends Socket>(socket: S) => S,
) {
  const host = "127.0.0.1";
  if (behaviour.kind === "terminate") {
    const { port, identity, hello } = behaviour;
    const tls = createTlsServer(tlsOptions(identity));
    tls.on("tlsClientError", () => socket.destroy());
    tls.on("secureConnection", (secured: TLSSocket) => {
      track(secured).write(hello);
      join(secured, track(connect({ host, port, ...tlsOptions(identity) })), (chunk) => chunk);
    });
    tls.emit("connection", socket);
    return;
  }
  const other = track(connectPlain({ host, port: behaviour.port }));
  join(socket, other, behaviour.kind === "relay" ? (chunk) => chunk : bitFlipper());
}

function join(dialler: Socket, other: Socket, change: (chunk: Buffer) => Buffer): void {
  dialler.on("data", (chunk: Buffer) => other.write(change(chunk)));
  other.on("data", (chunk: Buffer) => dialler.write(chunk));
  dialler.on("close", () => other.destroy());
  other.on("close", () => dialler.destroy());
}

function bitFlipper(): (chunk: Buffer) => Buffer {
  let passed = 0;
  return (chunk) => {
    passed += chunk.length;
    if (passed <= handshakeBytes) return chunk;
    const changed = Buffer.from(chunk);
    const last = changed.length - 1;
    changed[last] = (changed[last] ?? 0) ^ 1;
    return changed;
  };
}
