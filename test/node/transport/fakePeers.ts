/** Raw TCP and TLS clients, and a fake member that the test controls. */
import { generateKeyPairSync } from "node:crypto";
import { connect as connectPlain, type Socket } from "node:net";
import { type ConnectionOptions, connect, createServer, type TLSSocket } from "node:tls";
import { onTestFinished } from "vitest";
import { bootKey, type MemberId } from "../../../node/src/consensus/state/ids.ts";
import type { BootProof } from "../../../node/src/runtime/attestation.ts";
import type { PeerAddress } from "../../../node/src/runtime/ports.ts";
import { createSelfSignedCertificate } from "../../../node/src/transport/certificate.ts";
import { encodeFrame } from "../../../node/src/transport/codec.ts";
import {
  type BootIdentity,
  createBootIdentity,
  tlsOptions,
} from "../../../node/src/transport/identity.ts";
import type { PeersOptions } from "../../../node/src/transport/peers.ts";
import { listenLocally } from "../../support/servers.ts";
import { alice, bob, cluster, makeProof, startPeer, type TestPeer } from "./support.ts";

export type RawClient<S> = {
  readonly socket: S;
  /** Resolves once the connection has ended. */
  readonly closed: Promise<void>;
  /** All bytes that have arrived. */
  heard(): Buffer;
};

export function connectTls(target: TestPeer, options: ConnectionOptions): RawClient<TLSSocket> {
  return watchSocket(connect({ host: "127.0.0.1", port: target.peers.port, ...options }));
}

export const connectAs = (target: TestPeer, identity: BootIdentity): RawClient<TLSSocket> =>
  connectTls(target, tlsOptions(identity));

export const connectTcp = (target: TestPeer): RawClient<Socket> =>
  watchSocket(connectPlain({ host: "127.0.0.1", port: target.peers.port }));

function watchSocket<S extends Socket>(socket: S): RawClient<S> {
  const chunks: Buffer[] = [];
  const { promise: closed, resolve } = Promise.withResolvers<void>();
  socket.on("data", (chunk: Buffer) => chunks.push(chunk));
  socket.on("error", () => {});
  socket.on("close", () => resolve());
  onTestFinished(() => {
    socket.destroy();
  });
  return { socket, closed, heard: () => Buffer.concat(chunks) };
}

export const encodeHello = (proof: BootProof, changed: Partial<typeof cluster> = {}): Uint8Array =>
  encodeFrame({ kind: "hello", ...cluster, ...changed, proof });

/** An address at which nothing listens. */
export const unreachableAddress = (member: MemberId): PeerAddress => ({
  member,
  peerEndpoint: "127.0.0.1:1",
});

/** An identity whose key is not Ed25519. */
export function ecdsaIdentity(): BootIdentity {
  const keys = generateKeyPairSync("ec", { namedCurve: "P-256" });
  return {
    bootKey: bootKey("00"),
    certificate: createSelfSignedCertificate(keys),
    privateKey: keys.privateKey,
  };
}

/**
 * A member's server that sends its hello to every client, and then hands the socket to the test.
 *
 * @param then called with the socket once the hello is sent
 */
export async function startFakePeer(
  member: MemberId,
  then: (socket: TLSSocket) => void,
  identity?: BootIdentity,
) {
  const own = identity ?? (await createBootIdentity());
  const sockets = new Set<TLSSocket>();
  const server = createServer(tlsOptions(own), (socket) => {
    sockets.add(socket);
    socket.on("error", () => {});
    socket.once("data", () =>
      socket.write(encodeHello(makeProof(member, own)), () => then(socket)),
    );
  });
  onTestFinished(() => {
    for (const socket of sockets) socket.destroy();
  });
  const port = await listenLocally(server);
  const address: PeerAddress = { member, peerEndpoint: `127.0.0.1:${port}` };
  return { boot: { member, bootKey: own.bootKey }, address };
}

/** Alice has Bob on her roster, but cannot reach him. `key` is for a caller who claims to be Bob. */
export async function startAliceWithBobListed(options: Partial<PeersOptions> = {}) {
  const a = await startPeer(alice, options);
  a.peers.setRoster([unreachableAddress(bob)]);
  return { a, key: await createBootIdentity() };
}
