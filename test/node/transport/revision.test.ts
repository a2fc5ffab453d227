import { createServer } from "node:tls";
import { expect, onTestFinished, test } from "vitest";
import type { Message } from "../../../node/src/consensus/message.ts";
import { hash, mandate, term } from "../../../node/src/consensus/state/ids.ts";
import { createFrameReader, splitFrame, writeFrame } from "../../../node/src/transport/frame.ts";
import { createBootIdentity, tlsOptions } from "../../../node/src/transport/identity.ts";
import { forRevision } from "../../../node/src/transport/revision.ts";
import { listenLocally } from "../../support/servers.ts";
import { makeElectionReport } from "../consensus/protocol/electingCluster.ts";
import { makeTree, membership } from "../storage/sample.ts";
import { encodeHello } from "./fakePeers.ts";
import { alice, bob, cluster, connectPeers, eventually, makeProof, startPeer } from "./support.ts";

const beginning = hash("1".repeat(64));
const superseded = [hash("2".repeat(64))];
const last = { index: 1, term: term(2), hash: beginning };
const log = {
  status: "recovering",
  last,
  beginning,
  commitIndex: 0,
  damageId: "0123456789abcdef",
  superseded,
} as const;
const messages: readonly Message[] = [
  {
    kind: "report",
    mandate: mandate(1),
    promisedTerm: term(2),
    clusterVersionMax: 2,
    cannotPay: true,
    rosterHash: beginning,
    changingSlots: [0, 255],
    excused: [bob],
    silent: [bob],
    suspended: [bob],
    ...log,
  },
  { kind: "promise", term: term(2), stillAbsent: [bob], ...log },
  {
    kind: "snapshot-chunk",
    term: term(2),
    mandate: mandate(1),
    rosterHash: beginning,
    at: last,
    membership: { ...membership, superseded },
    tree: makeTree(1),
    offset: 0,
    totalBytes: 1,
    bytes: Uint8Array.of(7),
  },
];

const fourthFields = ["rosterHash", "changingSlots", "excused"];
const fifthFields = ["silent", "suspended", "stillAbsent"];

/** The header of a hello, as revision 0 writes it. */
const formerHeader = `{"kind":"hello","version":6,"chainId":${cluster.chainId},"contract":"${cluster.contract}"}`;

test("messages to members of this release include the fields of all revisions", async () => {
  const [a, b] = [await startPeer(alice), await startPeer(bob)];
  await connectPeers(a, b);
  for (const message of messages) a.peers.send(b.boot, message);

  await eventually(() => b.messages.length === messages.length);
  expect(b.messages.map(({ message }) => message)).toEqual(messages);
});

test("a hello (handshake) has no field or version that a member of protocol revision 0 would refuse", async () => {
  const hello = encodeHello(makeProof(alice, await createBootIdentity()));
  expect(splitFrame(hello.subarray(4))).toHaveProperty("header", JSON.parse(formerHeader));
});

test.each([
  { revision: 0, fields: [] },
  { revision: 1, fields: ["damageId", "superseded"] },
  { revision: 2, fields: ["damageId", "superseded"] },
  { revision: 3, fields: ["damageId", "superseded", "cannotPay"] },
  { revision: 4, fields: ["damageId", "superseded", "cannotPay", ...fourthFields] },
  { revision: 5, fields: ["damageId", "superseded", "cannotPay", ...fourthFields, ...fifthFields] },
])(
  "a member of protocol revision $revision gets only the fields that it knows",
  async ({ revision, fields }) => {
    const identity = await createBootIdentity();
    const hello = writeFrame(formerHeader + " ".repeat(revision), [
      Buffer.from(JSON.stringify(makeProof(bob, identity))),
    ]);
    const frames: string[] = [];
    const server = createServer(tlsOptions(identity), (socket) => {
      onTestFinished(() => void socket.destroy());
      const reader = createFrameReader(1_000_000, (body) => {
        frames.push(Buffer.from(body).toString());
        return null;
      });
      socket.on("error", () => {});
      socket.once("data", () => socket.write(hello));
      socket.on("data", (chunk: Buffer) => reader.push(chunk));
    });
    const a = await startPeer(alice);
    a.peers.setRoster([{ member: bob, peerEndpoint: `127.0.0.1:${await listenLocally(server)}` }]);
    await eventually(() => a.connected.length === 1);

    for (const message of messages)
      a.peers.send({ member: bob, bootKey: identity.bootKey }, message);
    await eventually(() =>
      messages.every(({ kind }) => frames.join().includes(`"kind":"${kind}"`)),
    );
    // A snapshot's chunk has always had a `rosterHash`.
    const received = frames
      .map((frame) => (frame.includes("snapshot-chunk") ? frame.replace("rosterHash", "") : frame))
      .join();
    const addedFields = ["damageId", "superseded", "cannotPay", ...fourthFields, ...fifthFields];
    expect(addedFields.filter((field) => received.includes(field))).toEqual(fields);
  },
);

test("a member of protocol revision 3 is not told that the sender is outvoted", () => {
  const report = makeElectionReport([], {});
  const outvoted = { ...report, isOutvoted: true } as const;
  expect([3, 4].map((revision) => forRevision(outvoted, revision))).toEqual([report, outvoted]);
});

test("members of this release send each other compact headers, in both directions of a channel", async () => {
  const [a, b] = [await startPeer(alice), await startPeer(bob)];
  await connectPeers(a, b);
  b.answers.current = async () => ({ kind: "read-index", index: 1, term: term(2) });
  await a.peers.request(b.boot, { kind: "read-index", confirmedTerm: term(2) }, 10_000);
  const { sent, received } = a.peers.traffic(bob);
  expect(sent["request-read-index"]).toEqual({ messages: 1, bytes: 20 });
  expect(received["response-read-index"]).toEqual({ messages: 1, bytes: 25 });
});
