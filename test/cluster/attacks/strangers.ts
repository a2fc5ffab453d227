/** Attackers who can reach the peer port, without a machine, a token or a known key. */
import { connect, type Socket } from "node:net";
import { expect, onTestFinished } from "vitest";
import type { Message } from "../../../node/src/consensus/message.ts";
import { createBootIdentity, tlsOptions } from "../../../node/src/transport/identity.ts";
import type { Arena } from "./kit/arena.ts";
import {
  connectToPeer,
  createBoot,
  encodeHello,
  expectRejected,
  openEnclaveAt,
} from "./kit/attacker.ts";
import { patience } from "./kit/patience.ts";

const message = { kind: "confidence", mandate: 1 } as Message;

export async function messagesBeforeHello(arena: Arena): Promise<void> {
  const mandate = await arena.mandate();
  const witness = await arena.witness(0);
  const identity = await createBootIdentity();
  const stranger = () => connectToPeer(arena.peerPort(0), tlsOptions(identity));
  for (const frame of [{ kind: "message", message }, { kind: "ping" }] as const) {
    const connection = stranger();
    connection.say(...Array.from({ length: 1_000 }, () => frame));
    await expectRejected(connection);
  }
  await witness.rejected({ reason: "garbage", detail: /in place of a hello|second frame/ });

  const greedy = stranger();
  greedy.say(Buffer.from("7fffffff00", "hex"));
  await expectRejected(greedy);
  await witness.rejected({ reason: "oversized", detail: /a frame of 2147483647 bytes/ });

  const impatient = stranger();
  impatient.say(encodeHello(arena.of, await arena.proofOf(1)), { kind: "message", message });
  await expectRejected(impatient);
  await arena.goesOn(mandate);
}

export async function quoteForAnotherChain(arena: Arena): Promise<void> {
  const mandate = await arena.mandate();
  const witness = await arena.witness(2);
  const other = { ...arena.of, chainId: 1 };
  const enclave = await openEnclaveAt(arena.agentOf(1));
  const attacker = await createBoot(enclave, { of: other, rpcUrl: arena.cluster.rpcUrl });
  await expectRejected(arena.greet(2, attacker, other));
  await witness.rejected({ reason: "cluster", detail: /^chain 1, .*; expected chain 31337/ });
  await expectRejected(arena.greet(2, attacker));
  await witness.rejected({ reason: "proof", check: "quote.reportDataMismatch" });
  await arena.goesOn(mandate);
}

/** The beginning of a TLS handshake. The rest never follows. */
const halfHandshake = Buffer.from("1603010200010001fc0303", "hex");

/** Replaces each closed connection at once. @returns the number of connections so far */
function floodWithConnections(port: number, concurrency: number): () => number {
  const sockets = new Set<Socket>();
  let connectionCount = 0;
  let stopped = false;
  onTestFinished(() => {
    stopped = true;
    for (const socket of sockets) socket.destroy();
  });
  const connectOnce = (): void => {
    if (stopped) return;
    const socket = connect({ host: "127.0.0.1", port }, () => {
      connectionCount += 1;
      if (connectionCount % 2 === 0) socket.write(halfHandshake);
    });
    sockets.add(socket);
    socket.on("error", () => undefined);
    socket.on("close", () => {
      sockets.delete(socket);
      setImmediate(connectOnce);
    });
  };
  for (let count = 0; count < concurrency; count += 1) connectOnce();
  return () => connectionCount;
}

export async function connectionFlood(arena: Arena): Promise<void> {
  const mandate = await arena.mandate();
  const leader = await arena.leader();
  const [member] = await arena.followers();
  const witness = await arena.witness(leader);
  const connectionCount = floodWithConnections(arena.peerPort(leader), 500);
  await witness.rejected({ reason: "crowded" });
  await expect.poll(connectionCount, patience).toBeGreaterThan(3_000);

  // The new boot has to connect in spite of them.
  await arena.restartWith(member, {});
  await arena.cluster.waitUntilServing(60_000);
  await arena.goesOn(mandate);
}
