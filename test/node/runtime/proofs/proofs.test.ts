import { expect, test } from "vitest";
import type { Checkpoint } from "../../../../node/src/consensus/checkpoints/checkpoint.ts";
import { type Entry, makeEntry } from "../../../../node/src/consensus/state/entry.ts";
import { type Hash, noHash, term } from "../../../../node/src/consensus/state/ids.ts";
import type { Replica } from "../../../../node/src/consensus/state/replica.ts";
import { createCertificates } from "../../../../node/src/runtime/proofs/certificates.ts";
import {
  fromProofJson,
  proofSchema,
  toProofJson,
} from "../../../../node/src/runtime/proofs/proof.ts";
import { createProofs } from "../../../../node/src/runtime/proofs/proofs.ts";
import { createReplicated } from "../../../../node/src/runtime/state/replicated.ts";
import { counterKey } from "../../../../node/src/stateMachine/counterKey.ts";
import { makeSalt, sha256Bytes, sha256Chain } from "../../../../node/src/storage/digest.ts";
import { noBytes, toBytes } from "../../../../node/src/store/bytes.ts";
import { stateHashFromProof } from "../../../../node/src/store/stateHash.ts";
import { encodeWrites } from "../../../../node/src/store/writes.ts";
import {
  cluster,
  createCheckpoint,
  createEntries,
  createTestReplica,
  recoverCheckpointSigner,
  rosterForSlots,
  signCertificate,
} from "../../../support/signedCheckpoints.ts";
import { createIncrementProposer, storeOptions } from "../../../support/storeCommands.ts";

const roster = rosterForSlots([0, 1, 2]);
const log = createEntries(40);

/** A node whose store the test writes. It has signed its checkpoints. A pause takes a second. */
function node(isBuildingTree = () => false) {
  const replicated = createReplicated(storeOptions);
  const raise = createIncrementProposer();
  let replica: Replica = createTestReplica({ entries: log, certificate: null, roster });
  let before: Entry | undefined;
  let stateHash: Hash = noHash;
  let nowMs = 0;
  const later: (() => void)[] = [];
  const proofs = createProofs({
    replicated: {
      read: replicated.read,
      prove: (key) => (isBuildingTree() ? null : replicated.prove(key)),
      isBuildingTree,
    },
    certificates: createCertificates({ replica: () => replica, recoverCheckpointSigner, cluster }),
    msMax: 10_000,
    nowMs: () => nowMs,
    pause: () => new Promise<void>((resolve) => later.push(resolve)),
  });
  const commit = (...bodies: Parameters<typeof makeEntry>[1][]) => {
    const entries = bodies.map((body) => {
      const draft = { index: (before?.index ?? 0) + 1, term: term(1), timeMs: 1_000 };
      before = makeEntry(draft, body, before?.hash ?? noHash, sha256Chain);
      return before;
    });
    replicated.commit(entries, {
      onOutcome: () => undefined,
      onApplied: () => undefined,
      onDivergence: () => expect.fail(),
      onStateHashed(_index, hashed) {
        stateHash = hashed;
        proofs.onStateHashed();
      },
    });
  };
  return {
    commit,
    raise,
    of: async (key: string, check = () => {}) =>
      toProofJson(await proofs.prove(toBytes(key), check)),
    stateHash: () => stateHash,
    async certify(hashed = stateHash, slots: readonly number[] = [0, 2]) {
      const checkpoint: Checkpoint = { ...createCheckpoint(log, 30), stateHash: hashed };
      const certificate = await signCertificate(slots, checkpoint);
      replica = createTestReplica({ entries: log, certificate, roster });
    },
    async pass(seconds = 1) {
      for (let second = 0; second < seconds; second += 1) {
        await expect.poll(() => later.length).toBeGreaterThan(0);
        nowMs += 1_000;
        for (const resolve of later.splice(0)) resolve();
      }
    },
  };
}

const mark = { kind: "mark" } as const;

/** A command that writes only this key. */
function makePutCommand(key: string) {
  const rest = { value: toBytes("1"), lease: noBytes, salt: makeSalt() };
  const write = { kind: "put", space: "data", key: toBytes(key), ...rest } as const;
  return { kind: "command", payload: encodeWrites([write], sha256Bytes) } as const;
}

test("a proof waits for the next checkpoint only if its own key has changed", async () => {
  const { commit, certify, of, pass } = node();
  commit(makePutCommand("a"), makePutCommand("b"), mark, makePutCommand("b"));
  await certify();
  expect((await of("a")).held).toMatchObject({ modRevision: 2 });
  const [changed, absent] = [of("b"), of("c")];
  commit(makePutCommand("a"), mark);
  await certify();
  await pass();
  expect(await changed).toMatchObject({ revision: 5, held: { modRevision: 4, version: 2 } });
  expect(await absent).toMatchObject({ revision: 5, held: null });
});

test("a proof is returned immediately if nothing has changed since a certified checkpoint", async () => {
  const { commit, raise, certify, of, stateHash } = node();
  commit(raise(5), mark);
  await certify();
  const proof = await of(counterKey);
  expect(proofSchema.parse(proof)).toEqual(proof);
  expect(proof).toMatchObject({
    key: { text: counterKey },
    held: { value: { base64: "NQ==", text: "5" }, version: 1, lease: "0x0000000000000000" },
    checkpoint: { stateHash: `0x${stateHash()}` },
    signatures: [{ slot: 0 }, { slot: 2 }],
  });
  const provenHash = Buffer.from(
    stateHashFromProof(fromProofJson(proof), sha256Bytes) ?? "",
    "latin1",
  );
  expect(provenHash.toString("hex")).toBe(stateHash());
  expect((await of("none")).held).toBeNull();
});

test("a proof is made at a mark entry in the middle of a batch, and returned once its checkpoint is signed", async () => {
  const { commit, raise, certify, of, pass, stateHash } = node();
  commit(raise(1), mark, raise(1));
  await certify();
  const pending = of(counterKey);
  await pass();
  commit(raise(1), mark, raise(1), raise(1));
  const hashed = stateHash();
  await pass();
  commit(raise(1), mark, raise(1));
  await certify(hashed);
  await pass();
  expect(await pending).toMatchObject({
    held: { value: { text: "3" } },
    checkpoint: { stateHash: `0x${hashed}` },
  });
});

test("a proof times out without a quorum's signatures", async () => {
  const { commit, raise, certify, of, pass } = node();
  commit(raise(1), mark);
  await certify(undefined, [1]);
  const pending = of(counterKey).catch((error) => error.fault);
  await pass(10);
  expect(await pending).toEqual({ code: "proof.unsigned", waitedMs: 10_000 });
});

test("a proof waits for the Merkle tree to be built, and fails with that reason if building takes too long", async () => {
  let isBuildingTree = true;
  const { commit, raise, certify, of, pass } = node(() => isBuildingTree);
  commit(raise(1), mark);
  await certify();
  const early = of(counterKey).catch((error) => error.message);
  await pass(10);
  expect(await early).toContain("still building its Merkle tree");
  const pending = of(counterKey);
  await pass();
  isBuildingTree = false;
  await pass();
  expect(await pending).toMatchObject({ held: { value: { text: "1" } } });
});

test("a waiting caller is rejected when the node stops", async () => {
  const { of, pass } = node();
  const stopping = () => {
    throw new Error("stopping");
  };
  const pending = of(counterKey, stopping).catch((error) => error.message);
  await pass();
  expect(await pending).toBe("stopping");
});
