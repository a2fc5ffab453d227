import * as fc from "fast-check";
import { expect, test } from "vitest";
import type { Certificate } from "../../../../node/src/consensus/checkpoints/checkpoint.ts";
import type { TreeHash } from "../../../../node/src/consensus/checkpoints/merkle.ts";
import { memberId, noHash } from "../../../../node/src/consensus/state/ids.ts";
import type { Replica } from "../../../../node/src/consensus/state/replica.ts";
import { ClusterError } from "../../../../node/src/errors.ts";
import type { RecoverCheckpointSigner } from "../../../../node/src/runtime/ports.ts";
import { createCertificates } from "../../../../node/src/runtime/proofs/certificates.ts";
import { receiptSchema } from "../../../../node/src/runtime/proofs/receipt.ts";
import { createReceipts } from "../../../../node/src/runtime/proofs/receipts.ts";
import { makeSalt, sha256Bytes, sha256Tree } from "../../../../node/src/storage/digest.ts";
import { toBytes } from "../../../../node/src/store/bytes.ts";
import { encodeWrites } from "../../../../node/src/store/writes.ts";
import { plainPath, sha256 } from "../../../support/plainTree.ts";
import {
  addressForSlot,
  cluster,
  createCheckpoint,
  createEntries,
  createTestReplica,
  genesis,
  listHashes,
  recoverCheckpointSigner,
  rosterForSlots,
  signCertificate,
} from "../../../support/signedCheckpoints.ts";

const roster = rosterForSlots([0, 1, 2]);
const entries = createEntries(40);
const certified = (index: number, slots: readonly number[] = [0, 2]) =>
  signCertificate(slots, createCheckpoint(entries, index));

/** A node whose replica the test can replace. */
function createNode(first: Replica, recover: RecoverCheckpointSigner = recoverCheckpointSigner) {
  let replica = first;
  const recovered: string[] = [];
  const certificates = createCertificates({
    replica: () => replica,
    recoverCheckpointSigner(checkpoint, signature) {
      recovered.push(signature);
      return recover(checkpoint, signature);
    },
    cluster,
  });
  return {
    of: createReceipts(() => replica, certificates).get,
    recovered,
    become(next: Replica) {
      replica = next;
    },
  };
}

const catchFault = (promise: Promise<unknown>): Promise<unknown> =>
  promise.then(
    () => "no fault",
    (error) => (error instanceof ClusterError ? error.fault : error),
  );
const notYet = (certifiedIndex: number) => ({ code: "receipt.notYet", certifiedIndex });
const prefixed = (digits: string) => `0x${digits}`;

test("a receipt has the entry, its path, the checkpoint, and its signatures by slot", async () => {
  const certificate = await certified(20, [2, 0]);
  const node = createNode(createTestReplica({ entries, certificate, roster }));
  const receipt = await node.of(7);
  const { beginning, index, logRoot, stateHash } = certificate.checkpoint;
  expect(receipt).toMatchObject({
    format: 1,
    chainId: cluster.chainId,
    contract: cluster.contract,
    index: 7,
    term: 2,
    entry: prefixed(Buffer.from(entries[6]?.bytes ?? []).toString("hex")),
    prevHash: prefixed(entries[5]?.hash ?? ""),
    checkpoint: {
      beginning: prefixed(beginning),
      index,
      logRoot: prefixed(logRoot),
      stateHash: prefixed(stateHash),
    },
    signatures: [
      { slot: 0, wallet: addressForSlot(0), signature: certificate.signatures[1]?.signature },
      { slot: 2, wallet: addressForSlot(2), signature: certificate.signatures[0]?.signature },
    ],
  });
  expect(receiptSchema.parse(JSON.parse(JSON.stringify(receipt)))).toEqual(receipt);
});

test("the first entry's previous hash is the zero hash", async () => {
  const node = createNode(createTestReplica({ entries, certificate: await certified(20), roster }));
  expect((await node.of(1)).prevHash).toBe(prefixed(noHash));
});

test("every entry's path matches the reference definition, at every log size", async () => {
  for (let size = 1; size <= entries.length; size += 1) {
    const node = createNode(
      createTestReplica({ entries, certificate: await certified(size), roster }),
    );
    const hashes = listHashes(entries.slice(0, size));
    for (let index = 1; index <= size; index += 1) {
      const { path, entry, prevHash } = await node.of(index);
      expect(path).toEqual(plainPath(index, hashes).map(prefixed));
      const parts = [prevHash, entry].map((hex) => Buffer.from(hex.slice(2), "hex"));
      expect(sha256(...parts)).toBe(hashes[index - 1]);
    }
  }
});

/** Fake signatures that are cheap to make: each is its signer's address. */
const recoverFakeSigner: RecoverCheckpointSigner = async (_checkpoint, signature) =>
  memberId(signature);
const withFakeSignatures = (certificate: Omit<Certificate, "signatures">): Certificate => ({
  ...certificate,
  signatures: [0, 1].map((slot) => ({
    member: addressForSlot(slot),
    signature: addressForSlot(slot),
  })),
});
const longLog = createEntries(70);

test("Merkle paths stay correct while the log grows, gets newer certificates and is compacted", async () => {
  const offset = fc.nat({ max: 10_000 });
  const moves = fc.array(
    fc.record({ further: offset, compacted: offset, asked: fc.array(offset) }),
    {
      maxLength: 6,
    },
  );
  await fc.assert(
    fc.property(moves, async (steps) => {
      let [size, before] = [0, 0];
      const node = createNode(
        createTestReplica({ entries: longLog, certificate: null, roster }),
        recoverFakeSigner,
      );
      for (const { further, compacted, asked } of steps) {
        size += further % (longLog.length - size + 1);
        if (size === 0) continue;
        before += compacted % (size - before + 1);
        const certificate = withFakeSignatures({ checkpoint: createCheckpoint(longLog, size) });
        node.become(createTestReplica({ entries: longLog, certificate, roster, before }));
        for (const at of asked.map((one) => before + 1 + (one % (size - before + 1)))) {
          if (at > size) continue;
          const expected = plainPath(at, listHashes(longLog.slice(0, size)));
          expect((await node.of(at)).path).toEqual(expected.map(prefixed));
        }
      }
    }),
  );
});

test("further Merkle paths under the same certificate need few hash computations", async () => {
  const many = createEntries(1_000);
  const certificate = withFakeSignatures({ checkpoint: createCheckpoint(many, many.length) });
  const replica = createTestReplica({ entries: many, certificate, roster });
  let hashed = 0;
  const counting: TreeHash = {
    leaf(entryHash) {
      hashed += 1;
      return sha256Tree.leaf(entryHash);
    },
    node(left, right) {
      hashed += 1;
      return sha256Tree.node(left, right);
    },
  };
  const setup = { ...replica.setup, treeHash: counting };
  const node = createNode({ ...replica, setup }, recoverFakeSigner);
  await node.of(500);
  expect(hashed).toBeGreaterThan(many.length);
  for (const index of [1, 2, 501, 512, 513, 999, 1_000]) {
    hashed = 0;
    await node.of(index);
    expect(hashed).toBeLessThan(200);
  }
});

test("an entry beyond the newest certificate has no receipt yet", async () => {
  const replica = createTestReplica({ entries, certificate: await certified(20), roster });
  expect(await catchFault(createNode(replica).of(21))).toEqual(notYet(20));
  expect(await catchFault(createNode(replica).of(41))).toEqual(notYet(20));
  await expect(createNode(replica).of(20)).resolves.toMatchObject({ index: 20 });
});

test("no receipt is available without a certificate or a view of the contract", async () => {
  const none = createTestReplica({ entries, certificate: null, roster });
  expect(await catchFault(createNode(none).of(1))).toEqual(notYet(0));
  const withoutView = createTestReplica({ entries, certificate: await certified(20), roster });
  expect(await catchFault(createNode({ ...withoutView, view: null }).of(1))).toEqual(notYet(0));
});

test("an entry that was compacted away has no receipt any more", async () => {
  const node = createNode(
    createTestReplica({ entries, certificate: await certified(20), roster, before: 12 }),
  );
  const compacted = { code: "receipt.compacted", firstIndex: 13 };
  expect(await catchFault(node.of(1))).toEqual(compacted);
  expect(await catchFault(node.of(12))).toEqual(compacted);
  await expect(node.of(13)).resolves.toMatchObject({ prevHash: prefixed(entries[11]?.hash ?? "") });
});

test("a member keeps serving the previous signed checkpoint until its commit index reaches the new one", async () => {
  const node = createNode(createTestReplica({ entries, certificate: await certified(20), roster }));
  await node.of(3);
  node.become(
    createTestReplica({ entries, certificate: await certified(30), roster, commitIndex: 25 }),
  );
  expect((await node.of(3)).checkpoint.index).toBe(20);
  expect(await catchFault(node.of(24))).toEqual(notYet(20));
  node.become(
    createTestReplica({ entries, certificate: await certified(30), roster, commitIndex: 30 }),
  );
  expect((await node.of(3)).checkpoint.index).toBe(30);
});

async function forgedBy(slot: number, index: number, slots: readonly number[]) {
  const honest = await certified(index, slots);
  const other = await certified(index - 1, slots);
  const signatures = honest.signatures.map((one, at) =>
    one.member === addressForSlot(slot) ? { ...one, ...other.signatures[at] } : one,
  );
  return { ...honest, signatures };
}

test("a forged signature is left out of a receipt", async () => {
  const certificate = await forgedBy(1, 20, [0, 1, 2]);
  const { signatures } = await createNode(createTestReplica({ entries, certificate, roster })).of(
    3,
  );
  expect(signatures.map(({ slot }) => slot)).toEqual([0, 2]);
});

test("a certificate without a quorum of valid signatures is ignored", async () => {
  const short = await forgedBy(1, 20, [0, 1]);
  const node = createNode(createTestReplica({ entries, certificate: short, roster }));
  expect(await catchFault(node.of(3))).toEqual(notYet(0));
  node.become(createTestReplica({ entries, certificate: await certified(10), roster }));
  await node.of(3);
  node.become(createTestReplica({ entries, certificate: short, roster }));
  expect((await node.of(3)).checkpoint.index).toBe(10);
});

test("signatures of revoked or removed members do not count", async () => {
  const certificate = await certified(20, [0, 1, 2]);
  const revoked = createTestReplica({
    entries,
    certificate,
    roster,
    view: { revoked: [addressForSlot(1)] },
  });
  const { signatures } = await createNode(revoked).of(3);
  expect(signatures.map(({ slot }) => slot)).toEqual([0, 2]);

  const larger = rosterForSlots([1, 2, 3, 4]);
  const changed = createTestReplica({ entries, certificate, roster: larger });
  expect(await catchFault(createNode(changed).of(3))).toEqual(notYet(0));
});

test("a checkpoint from before the last cold start has no receipts", async () => {
  const certificate = await certified(20);
  const later = createTestReplica({
    entries,
    certificate,
    roster,
    view: { beginnings: [genesis, noHash] },
  });
  expect(await catchFault(createNode(later).of(3))).toEqual(notYet(0));
});

test("the signer of each signature in a certificate is recovered only once", async () => {
  const node = createNode(createTestReplica({ entries, certificate: await certified(20), roster }));
  await Promise.all([1, 2, 3, 4].map((index) => node.of(index)));
  await node.of(5);
  expect(node.recovered).toHaveLength(2);
});

test("a certified root that does not match the log throws instead of giving a receipt", async () => {
  const other = createCheckpoint(createEntries(19), 19);
  const certificate = await signCertificate([0, 1], { ...other, index: 20 });
  const node = createNode(createTestReplica({ entries, certificate, roster }));
  await expect(node.of(3)).rejects.toThrow(/a quorum signed the root/);
});

test("the receipt of a command needs the permission to read its keys", async () => {
  const put = { kind: "put", space: "data", salt: makeSalt(), value: toBytes("1") } as const;
  const lock = { ...put, key: toBytes("lock"), lease: toBytes("\0\0\0\0\0\0\0\x07") };
  const payload = encodeWrites([lock], sha256Bytes);
  const log = createEntries(4, { 2: { kind: "command", payload } });
  const certificate = await signCertificate([0, 2], createCheckpoint(log, 4));
  const { of } = createNode(createTestReplica({ entries: log, certificate, roster }));
  expect(await catchFault(of(2, () => false))).toMatchObject({ code: "command.denied" });
  expect(await of(2, ({ from }) => from === "lock")).toMatchObject({ index: 2 });
  expect(await of(3, () => false)).toMatchObject({ index: 3 });
});

test("a receipt never contains the response to a forwarded write", async () => {
  const [key, value, lease] = [toBytes("key"), toBytes("value"), toBytes("")];
  const put = { kind: "put", space: "data", key, value, lease, salt: makeSalt() } as const;
  const response = { kind: "response", value: toBytes("secret"), salt: makeSalt() } as const;
  const payload = encodeWrites([put, response], sha256Bytes);
  const log = createEntries(4, { 2: { kind: "command", payload } });
  const certificate = await signCertificate([0, 2], createCheckpoint(log, 4));
  const { of } = createNode(createTestReplica({ entries: log, certificate, roster }));
  const entry = Buffer.from((await of(2)).entry.slice(2), "hex");
  expect([entry.includes("value"), entry.includes("secret")]).toEqual([true, false]);
});
