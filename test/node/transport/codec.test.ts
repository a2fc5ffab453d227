import * as fc from "fast-check";
import { expect, test } from "vitest";
import { emptyFrontier } from "../../../node/src/consensus/checkpoints/merkle.ts";
import type { Append } from "../../../node/src/consensus/message.ts";
import { makeEntry } from "../../../node/src/consensus/state/entry.ts";
import { mandate, noHash, term } from "../../../node/src/consensus/state/ids.ts";
import { origin } from "../../../node/src/consensus/state/log.ts";
import { decodeFrame, encodeFrame, type Frame } from "../../../node/src/transport/codec.ts";
import { writeFrame } from "../../../node/src/transport/frame.ts";
import { protocolVersion } from "../../../node/src/transport/header.ts";
import { createBootIdentity } from "../../../node/src/transport/identity.ts";
import { messages, messagesByKind, requests, responses } from "./samples.ts";
import { alice, cluster, digest, makeProof } from "./support.ts";

const decode = (bytes: Uint8Array) => decodeFrame(bytes.subarray(4), digest);
const roundTrip = (frame: Frame) => decode(encodeFrame(frame));
const header = (fields: object, attachments: readonly Uint8Array[] = []) =>
  decode(writeFrame(JSON.stringify(fields), attachments));

for (const [kind, ofKind] of Object.entries(messagesByKind)) {
  test(`a ${kind} message survives a round trip`, async () => {
    const property = fc.property(ofKind, (message) => {
      expect(roundTrip({ kind: "message", message })).toEqual({ kind: "message", message });
    });
    await fc.assert(property, { numRuns: 50 });
  });
}

test("requests and responses survive a round trip", async () => {
  await fc.assert(
    fc.property(fc.nat(), requests, responses, (id, request, response) => {
      const requestFrame = { kind: "request", id, request } as const;
      const responseFrame = { kind: "response", id, response } as const;
      expect(roundTrip(requestFrame)).toEqual(requestFrame);
      expect(roundTrip(responseFrame)).toEqual(responseFrame);
    }),
  );
});

test("a hello (handshake) frame survives a round trip", async () => {
  const proof = makeProof(alice, await createBootIdentity());
  const hello = { kind: "hello", ...cluster, proof } as const;
  expect(roundTrip(hello)).toEqual(hello);
});

test("arbitrary bytes decode to a frame or a rejection", async () => {
  await fc.assert(
    fc.property(fc.uint8Array({ maxLength: 400 }), (body) => {
      expect(decodeFrame(body, digest).kind).toBe("rejection");
    }),
    { numRuns: 2_000 },
  );
});

test("a message with any of its bytes changed, removed or added decodes to a frame or is rejected", async () => {
  const kinds = new Set(["message", "rejection"]);
  await fc.assert(
    fc.property(messages, fc.nat(), fc.nat(255), fc.nat(), (message, at, value, cut) => {
      const body = encodeFrame({ kind: "message", message }).slice(4);
      body[at % body.length] = value;
      expect(kinds).toContain(decodeFrame(body, digest).kind);
      expect(kinds).toContain(decodeFrame(body.subarray(0, cut % body.length), digest).kind);
      expect(kinds).toContain(decodeFrame(Buffer.concat([body, Buffer.of(value)]), digest).kind);
    }),
    { numRuns: 1_000 },
  );
});

test("a frame whose header is arbitrary JSON is rejected without an exception", async () => {
  await fc.assert(
    fc.property(fc.json(), (text) => {
      expect(decode(writeFrame(text, [])).kind).toBe("rejection");
    }),
    { numRuns: 1_000 },
  );
});

const draft = (index: number) => ({ index, term: term(1), timeMs: 5 });
const command = { kind: "command", payload: Uint8Array.of(1, 2, 3) } as const;
const appendHeader = {
  kind: "append",
  term: term(1),
  mandate: mandate(1),
  rosterHash: noHash,
  beginning: noHash,
  previous: origin,
  commitIndex: 0,
  round: 1,
  active: true,
} as const;

test("the hashes of received entries are recomputed from the preceding log position", () => {
  const first = makeEntry(draft(1), command, noHash, digest);
  const second = makeEntry(draft(2), command, first.hash, digest);
  // The sender's hashes are not sent, so a false one cannot arrive.
  const forged = { ...second, hash: noHash };
  const message: Append = { ...appendHeader, entries: [first, forged] };

  expect(roundTrip({ kind: "message", message })).toEqual({
    kind: "message",
    message: { ...message, entries: [first, second] },
  });
});

test("entries that skip an index are rejected", () => {
  const first = makeEntry(draft(1), command, noHash, digest);
  const third = makeEntry(draft(3), command, first.hash, digest);
  expect(header(appendHeader, [first.bytes, third.bytes])).toMatchObject({
    reason: "garbage",
    detail: "entry 3 where 2 was expected",
  });
});

test("a malformed entry is rejected", () => {
  expect(header(appendHeader, [Uint8Array.of(9)])).toMatchObject({ reason: "garbage" });
});

test("header fields must have the exact type, range and length, and unknown fields are rejected", () => {
  const ack = {
    kind: "ack",
    term: 1,
    status: "normal",
    matchIndex: 1,
    matchHash: noHash,
    round: 0,
  };
  expect(header(ack).kind).toBe("message");
  const wrong = [
    { term: -1 },
    { term: 1.5 },
    { term: "1" },
    { term: 2 ** 48 },
    { term: null },
    { status: "leading" },
    { matchHash: "00" },
    { matchHash: noHash.toUpperCase().replaceAll("0", "A") },
    { round: undefined },
    { extra: 1 },
  ];
  for (const change of wrong) {
    expect(header({ ...ack, ...change }), JSON.stringify(change)).toMatchObject({
      reason: "garbage",
    });
  }
});

test("bytes after the last attachment are rejected as garbage", () => {
  const extra = Uint8Array.of(1);
  expect(header({ kind: "ping" }, [extra])).toMatchObject({ reason: "garbage" });
  expect(header({ kind: "request-command", id: 1 }, [extra, extra])).toMatchObject({
    reason: "garbage",
  });
});

const chunk = {
  kind: "snapshot-chunk",
  term: 1,
  mandate: 1,
  rosterHash: noHash,
  at: origin,
  tree: emptyFrontier,
  offset: 8,
  totalBytes: 10,
};
const noMembership = {
  valid: [],
  named: [],
  rosters: [],
  namedAt: [],
  beginning: noHash,
  newestBeginning: noHash,
};
const attached = (membership: object) => [
  Buffer.from(JSON.stringify(membership)),
  Uint8Array.of(1, 2),
];

test("a snapshot chunk that ends beyond the snapshot's total size is rejected", () => {
  expect(header(chunk, attached(noMembership)).kind).toBe("message");
  expect(header({ ...chunk, totalBytes: 9 }, attached(noMembership))).toMatchObject({
    detail: "snapshot-chunk: it ends beyond the total",
  });
});

test("a snapshot chunk's Merkle tree must cover its entries, with a root for each set bit of its size", () => {
  const ten = { ...chunk, at: { ...origin, index: 10 } };
  const withTree = (size: number, roots: readonly string[]) =>
    header({ ...ten, tree: { size, roots } }, attached(noMembership));
  expect(withTree(10, [noHash, noHash]).kind).toBe("message");
  const shape = "header: tree expected a root for each one bit of the size";
  expect(withTree(10, [noHash])).toMatchObject({ detail: shape });
  expect(withTree(10, [noHash, noHash, noHash])).toMatchObject({ detail: shape });
  expect(withTree(9, [noHash, noHash])).toMatchObject({
    detail: "snapshot-chunk: a tree of 9 entries at index 10",
  });
  expect(withTree(10, [noHash, "00"])).toMatchObject({
    detail: "header: tree.roots.1 expected 64 lower-case hex digits",
  });
  expect(header({ ...ten, tree: undefined }, attached(noMembership))).toMatchObject({
    reason: "garbage",
  });
});

test("a checkpoint signature message must have the exact format", () => {
  const checkpoint = { beginning: noHash, index: 7, logRoot: noHash, stateHash: noHash };
  const signature = `0x${"1b".repeat(65)}`;
  const signatureMessage = { kind: "checkpoint-signature", checkpoint, signature, wanting: true };
  expect(header(signatureMessage).kind).toBe("message");
  const wrong = [
    { signature: signature.slice(0, -2) },
    { signature: signature.slice(2) },
    { signature: signature.toUpperCase() },
    { signature: undefined },
    { wanting: undefined },
    { wanting: 1 },
    { checkpoint: undefined },
    { checkpoint: { ...checkpoint, index: -1 } },
    { checkpoint: { ...checkpoint, index: 2 ** 48 } },
    { checkpoint: { ...checkpoint, index: 1.5 } },
    { checkpoint: { ...checkpoint, beginning: "0" } },
    { checkpoint: { ...checkpoint, logRoot: "00" } },
    { checkpoint: { ...checkpoint, stateHash: undefined } },
    { checkpoint: { ...checkpoint, extra: 1 } },
    { term: 1 },
  ];
  for (const change of wrong) {
    expect(header({ ...signatureMessage, ...change }), JSON.stringify(change)).toMatchObject({
      reason: "garbage",
    });
  }
});

test("a membership that lists a member twice is rejected", () => {
  const twice = [
    [alice, noHash],
    [alice, noHash],
  ];
  expect(header(chunk, attached({ ...noMembership, valid: twice }))).toMatchObject({
    detail: "snapshot-chunk: malformed membership",
  });
});

test("a membership with too many JSON values is rejected without parsing", () => {
  const named = (count: number) =>
    Array.from({ length: count }, (_, at) => at.toString(16).padStart(64, "0"));
  const withNamed = (count: number) =>
    header(chunk, attached({ ...noMembership, named: named(count) }));
  expect(withNamed(100_000).kind).toBe("message");
  expect(withNamed(132_000)).toMatchObject({ detail: "snapshot-chunk: malformed membership" });
});

test("an unverified peer's proof with too many JSON values is rejected without parsing", async () => {
  const identity = await createBootIdentity();
  const withLog = (eventLog: string) => {
    const proof = { ...makeProof(alice, identity), eventLog };
    return decodeFrame(encodeFrame({ kind: "hello", ...cluster, proof }).subarray(4), digest);
  };
  expect(withLog("{},".repeat(3_000)).kind).toBe("hello");
  expect(withLog("{},".repeat(40_000))).toMatchObject({ detail: "hello: malformed proof" });
});

test("a hello of another protocol version is distinguished from garbage", () => {
  expect(header({ kind: "hello", version: 1, whatever: [] })).toMatchObject({
    reason: "protocol-version",
    detail: `version 1, expected ${protocolVersion}`,
  });
});

test("a rejection's detail is short, whatever the peer sent", () => {
  const decoded = header({ kind: "ping", ["x".repeat(10_000)]: 1 });
  expect(decoded.kind === "rejection" && decoded.detail.length).toBeLessThanOrEqual(200);
});
