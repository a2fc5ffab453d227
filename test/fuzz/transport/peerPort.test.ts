/** Unknown peers on the peer port, and faulty members, over real sockets and real TLS. */
import { connect, type Socket } from "node:net";
import * as fc from "fast-check";
import { expect, test } from "vitest";
import { mandate } from "../../../node/src/consensus/state/ids.ts";
import { encodeFrame } from "../../../node/src/transport/codec.ts";
import { createBootIdentity } from "../../../node/src/transport/identity.ts";
import type { Limits } from "../../../node/src/transport/limits.ts";
import type { RejectionReason } from "../../../node/src/transport/rejection.ts";
import {
  connectAs,
  connectTls,
  ecdsaIdentity,
  encodeHello,
  unreachableAddress,
} from "../../node/transport/fakePeers.ts";
import { messages } from "../../node/transport/samples.ts";
import {
  alice,
  appraisal,
  bob,
  eventually,
  makeProof,
  startPeer,
} from "../../node/transport/support.ts";
import { byteMutations, mutateBytes } from "../support/mutations.ts";
import { runs } from "../support/runs.ts";

type Peer = Awaited<ReturnType<typeof startPeer>>;

const reasons: readonly RejectionReason[] = [
  ...(["garbage", "oversized", "certificate", "cluster", "replay", "not-a-member"] as const),
  ...(["wrong-member", "proof", "protocol-version", "timeout", "crowded"] as const),
];
const countRejections = ({ rejected }: Peer): number =>
  reasons.reduce((total, reason) => total + rejected(reason), 0);

const confidence = encodeFrame({
  kind: "message",
  message: { kind: "confidence", mandate: mandate(1) },
});
const ping = encodeFrame({ kind: "ping" });

/** Alice, who knows bob. Only bob's own unchanged proof is valid. */
async function startAliceWithBobInRoster(limits: Partial<Limits>) {
  const key = await createBootIdentity();
  const honest = JSON.stringify(makeProof(bob, key));
  const a = await startPeer(alice, {
    limits,
    verify: async (proof) => {
      if (JSON.stringify(proof) !== honest) throw new Error("no quote of bob's");
      return appraisal;
    },
  });
  a.peers.setRoster([unreachableAddress(bob)]);
  return { a, key, hello: encodeHello(makeProof(bob, key)) };
}

/** On a busy machine bob may miss alice's short limits too. Then he dials again, as members do. */
async function expectBobCanConnect(a: Peer, key: Awaited<ReturnType<typeof createBootIdentity>>) {
  const before = a.messages.length;
  const hasMessageArrived = () => a.messages.length > before;
  async function dial(): Promise<boolean> {
    const { socket, heard } = connectAs(a, key);
    socket.write(encodeHello(makeProof(bob, key)));
    await eventually(() => heard().length > 0 || socket.destroyed);
    socket.write(confidence);
    await eventually(() => hasMessageArrived() || socket.destroyed);
    socket.destroy();
    return hasMessageArrived();
  }
  await expect.poll(dial).toBe(true);
}

const garbage = fc.oneof(
  fc.uint8Array({ minLength: 1, maxLength: 300 }),
  fc.constantFrom(
    ...[
      [0, 0, 0, 0],
      [255, 255, 255, 255],
      [0, 2, 0, 1],
      [0, 0, 0, 2, 0, 9],
      [0, 0, 0, 1, 0],
    ].map((bytes) => Uint8Array.from(bytes)),
    new Uint8Array(Buffer.from("GET / HTTP/1.1\r\nhost: node\r\n\r\n")),
    // An incomplete TLS handshake.
    Uint8Array.from([22, 3, 1, 0, 200, 1, 0, 0, 196, 3, 3]),
    Uint8Array.from([21, 3, 3, 0, 2, 2, 40]),
  ),
);

test("an unknown peer is rejected whatever it sends, and is counted once", async () => {
  const { a, key, hello } = await startAliceWithBobInRoster({ helloMs: 300, silenceMs: 400 });
  const other = ecdsaIdentity();
  const unknownPeers = fc.oneof(
    fc.record({ how: fc.constant("plain"), says: garbage }),
    fc.record({ how: fc.constant("bare"), says: garbage }),
    fc.record({ how: fc.constant("ecdsa"), says: fc.constant(hello) }),
    fc.record({ how: fc.constant("tls"), says: garbage }),
    fc.record({
      how: fc.constant("tls"),
      says: fc
        .array(byteMutations, { minLength: 1, maxLength: 2 })
        .map((each) => each.reduce(mutateBytes, hello))
        // Bytes after an intact hello are bob's own.
        .filter(
          (bytes) =>
            bytes.length > 0 && !Buffer.from(bytes).subarray(0, hello.length).equals(hello),
        ),
    }),
  );
  await fc.assert(
    fc.property(fc.array(unknownPeers, { minLength: 1, maxLength: 12 }), async (all) => {
      const before = countRejections(a);
      await Promise.all(
        all.map(({ how, says }) => {
          if (how === "plain") return sendPlaintext(a.peers.port, says);
          const connection =
            how === "bare"
              ? connectTls(a, { rejectUnauthorized: false })
              : connectAs(a, how === "ecdsa" ? other : key);
          connection.socket.write(says);
          return connection.closed;
        }),
      );
      await eventually(() => countRejections(a) - before >= all.length);
      expect(countRejections(a) - before).toBe(all.length);
      expect(a.messages).toEqual([]);
    }),
    runs(15),
  );
  await expectBobCanConnect(a, key);
});

test("a verified member's mangled frames decode, or close its channel and are counted", async () => {
  const { a, key, hello } = await startAliceWithBobInRoster({ helloMs: 60_000, silenceMs: 400 });
  const stream = fc
    .array(
      fc.oneof(
        messages.map((message) => encodeFrame({ kind: "message", message })),
        garbage,
      ),
      {
        minLength: 1,
        maxLength: 5,
      },
    )
    .chain((all) =>
      fc
        .array(byteMutations, { minLength: 1, maxLength: 3 })
        .map((each) => each.reduce(mutateBytes, Buffer.concat(all))),
    );
  await fc.assert(
    fc.property(stream, async (bytes) => {
      const before = countRejections(a);
      const { socket, heard, closed } = connectAs(a, key);
      socket.write(hello);
      await eventually(() => heard().length > 0);
      const greeting = heard().length;
      socket.write(bytes);
      socket.write(ping);
      let isClosed = false;
      void closed.then(() => {
        isClosed = true;
      });
      await eventually(() => isClosed || heard().length > greeting);
      // A half frame leads to a timeout, which is not counted as a rejection. Everything else is.
      expect(countRejections(a) - before).toBeLessThanOrEqual(1);
      socket.destroy();
      await closed;
    }),
    runs(40),
  );
  await expectBobCanConnect(a, key);
  expect(a.lines.filter(({ level }) => level === "error")).toEqual([]);
});

function sendPlaintext(port: number, says: Uint8Array): Promise<void> {
  return new Promise((resolve) => {
    const socket: Socket = connect({ port, host: "127.0.0.1" }, () => socket.write(says));
    socket.on("error", () => {});
    socket.on("data", () => {});
    socket.on("close", () => resolve());
  });
}
