/** Attackers with their own guest agent, and a client for the peers' protocol. */
import { generateKeyPairSync } from "node:crypto";
import { type ConnectionOptions, connect, type TLSSocket } from "node:tls";
import { pino } from "pino";
import { expect, onTestFinished } from "vitest";
import { bootKey, type MemberId } from "../../../../node/src/consensus/state/ids.ts";
import { type BootProof, noTlsKey } from "../../../../node/src/runtime/attestation.ts";
import type { Block } from "../../../../node/src/runtime/ports.ts";
import { sha256Chain } from "../../../../node/src/storage/digest.ts";
import { type Enclave, openEnclave } from "../../../../node/src/tee/own/enclave.ts";
import { createBootProver } from "../../../../node/src/tee/own/proveBoot.ts";
import { createSelfSignedCertificate } from "../../../../node/src/transport/certificate.ts";
import { decodeFrame, encodeFrame, type Frame } from "../../../../node/src/transport/codec.ts";
import { createFrameReader } from "../../../../node/src/transport/frame.ts";
import {
  type BootIdentity,
  createBootIdentity,
  tlsOptions,
} from "../../../../node/src/transport/identity.ts";
import { defaultLimits } from "../../../../node/src/transport/limits.ts";
import type { Rejection } from "../../../../node/src/transport/rejection.ts";
import { rpc } from "../../../support/anvil.ts";
import { patience } from "./patience.ts";

export type Contract = { readonly chainId: number; readonly contract: string };
export type Attacker = { readonly identity: BootIdentity; readonly proof: BootProof };
export type Prover = Pick<Enclave, "wallet" | "quote" | "keyProof">;

const log = pino({ level: "silent" });

export const openEnclaveAt = (endpoint: string): Promise<Enclave> => openEnclave({ endpoint, log });

/**
 * A boot with its own key, and this enclave's proof for it.
 *
 * @param options.block the block that it names; a recent one by default
 */
export async function createBoot(
  enclave: Prover,
  options: { readonly of: Contract; readonly rpcUrl: string; readonly block?: Block },
): Promise<Attacker> {
  const { of: cluster, rpcUrl, block = null } = options;
  const identity = await createBootIdentity();
  const prove = createBootProver({
    enclave,
    bootKey: identity.bootKey,
    tlsKey: noTlsKey,
    cluster,
    head: async () => block ?? (await fetchBlock(rpcUrl, "latest")),
    blockAt: async (number) => block ?? (await fetchBlock(rpcUrl, `0x${number.toString(16)}`)),
    log,
  });
  return { identity, proof: await prove() };
}

export async function fetchBlock(rpcUrl: string, tag: string): Promise<Block> {
  type RpcBlock = { readonly number: string; readonly hash: string; readonly timestamp: string };
  const { number, hash, timestamp } = await rpc<RpcBlock>(rpcUrl, "eth_getBlockByNumber", [
    tag,
    false,
  ]);
  return { number: BigInt(number), hash, timestampMs: Number(timestamp) * 1_000 };
}

/** Claims to be that member, without having its key. */
export const impersonate = (member: MemberId, enclave: Enclave): Prover => ({
  ...enclave,
  wallet: { ...enclave.wallet, address: member },
});

export type PeerConnection = {
  readonly socket: TLSSocket;
  readonly closed: Promise<void>;
  /** Whether the member sent anything before it closed the connection. */
  readonly answered: Promise<boolean>;
  /** Sends frames, or bytes that are not frames, at any time and in any order. */
  say(...words: readonly (Frame | Uint8Array)[]): void;
  /** The number of bytes received. */
  heard(): number;
  /** The frames received. */
  told(): readonly (Frame | Rejection)[];
};

/** Connects. The socket is destroyed when the test ends, if not before. */
export function connectToPeer(port: number, options: ConnectionOptions): PeerConnection {
  const socket = connect({ host: "127.0.0.1", port, rejectUnauthorized: false, ...options });
  onTestFinished(() => {
    socket.destroy();
  });
  return wrapSocket(socket);
}

/** @param onFrame called with each frame received */
export function wrapSocket(
  socket: TLSSocket,
  onFrame: (frame: Frame) => void = () => {},
): PeerConnection {
  const frames: (Frame | Rejection)[] = [];
  let bytes = 0;
  const { promise: closed, resolve } = Promise.withResolvers<void>();
  const { promise: answered, resolve: settle } = Promise.withResolvers<boolean>();
  const reader = createFrameReader(defaultLimits.frameBytesMax, (body) => {
    const frame = decodeFrame(body, sha256Chain);
    frames.push(frame);
    if (frame.kind !== "rejection") onFrame(frame);
    return null;
  });
  socket.on("data", (chunk: Buffer) => {
    bytes += chunk.length;
    reader.push(chunk);
    settle(true);
  });
  socket.on("error", () => undefined);
  socket.on("close", () => {
    settle(false);
    resolve();
  });
  return {
    socket,
    closed,
    answered,
    heard: () => bytes,
    told: () => frames,
    say(...words) {
      for (const word of words) socket.write("kind" in word ? encodeFrame(word) : word);
    },
  };
}

/** Connects with this key, and sends this hello. */
export function greet(port: number, identity: BootIdentity, hello: Uint8Array): PeerConnection {
  const connection = connectToPeer(port, tlsOptions(identity));
  connection.socket.write(hello);
  return connection;
}

/** Retries until it is answered: members learn of a new node with the next block. */
export async function connectUntilAccepted(
  reconnect: () => PeerConnection,
): Promise<PeerConnection> {
  let connection = reconnect();
  const isAnswered = async () => {
    if (await connection.answered) return true;
    connection = reconnect();
    return false;
  };
  await expect.poll(isAnswered, patience).toBe(true);
  return connection;
}

/** Resolves once the member closes the connection. The member must not have sent anything. */
export async function expectRejected(connection: PeerConnection): Promise<void> {
  await connection.closed;
  expect(connection.heard()).toBe(0);
}

export const encodeHello = (of: Contract, proof: BootProof): Uint8Array =>
  encodeFrame({ kind: "hello", ...of, proof });

/** An identity whose key is not Ed25519. */
export function ecdsaIdentity(): BootIdentity {
  const keys = generateKeyPairSync("ec", { namedCurve: "P-256" });
  return {
    bootKey: bootKey("00"),
    certificate: createSelfSignedCertificate(keys),
    privateKey: keys.privateKey,
  };
}
