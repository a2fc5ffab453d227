import { expect, test } from "vitest";
import { makeSalt, sha256Bytes } from "../../../node/src/storage/digest.ts";
import { type Bytes, noBytes, toBytes } from "../../../node/src/store/bytes.ts";
import { put, versionAt } from "../../../node/src/store/keyspace.ts";
import {
  createStateHasher,
  type ProvenValue,
  type StateProof,
  stateHashFromProof,
} from "../../../node/src/store/stateHash.ts";
import { finish } from "../../../node/src/store/steps.ts";
import { currentMoment, emptyStore } from "../../../node/src/store/store.ts";
import type { SpaceName } from "../../../node/src/store/writes.ts";

const lease = toBytes("\0\0\0\0\0\0\0\x07");

function createFilledState(count: number) {
  const store = emptyStore();
  const hasher = createStateHasher(sha256Bytes);
  const write = (space: SpaceName, key: string, value: string) => {
    const written = { key: toBytes(key), value: toBytes(value), lease, salt: makeSalt() };
    hasher.recordChange(space, put(store[space], written, store[space].revision + 1));
  };
  for (let at = 0; at < count; at += 1) write("data", `key ${at}`, `value ${at}`);
  write("system", "secret", "1");
  const prove = (key: string) => {
    const at = hasher.hashedMoment();
    return at && hasher.prove(toBytes(key), versionAt(store.data, toBytes(key), at.data));
  };
  const steps = () => hasher.hash(currentMoment(store));
  return { write, prove, steps, hash: () => finish(steps()) };
}

const state = createFilledState(50);
const stateHash = state.hash();
const getProof = (key: string): StateProof => state.prove(key)?.proof ?? expect.fail();
const hashFromProof = (proof: StateProof) => stateHashFromProof(proof, sha256Bytes);

test("the state hash proves each key's value, and the absence of other keys", () => {
  for (let at = 0; at < 60; at += 1) {
    const proof = getProof(`key ${at}`);
    expect(proof.held?.value ?? null).toBe(at < 50 ? `value ${at}` : null);
    expect(hashFromProof(proof)).toBe(stateHash);
  }
});

test("Merkle leaves follow the documented layout", () => {
  const beside = Array.from({ length: 99 }, (_, at) => getProof(`none ${at}`).neighbour);
  const leaves = Array.from({ length: 50 }, (_, at) => computeLeaf(`key ${at}`));
  for (const neighbour of beside) {
    const isSystem = neighbour?.keyHash === sha256Bytes(Buffer.from("\x05secret"));
    if (neighbour !== null && !isSystem) expect(leaves).toContainEqual(neighbour);
  }
  expect(beside.some((neighbour) => neighbour !== null)).toBe(true);
});

test("a proof reveals nothing about the cluster's internal keys", () => {
  expect(getProof("secret").held).toBeNull();
  expect(hashFromProof(getProof("secret"))).toBe(stateHash);
});

test("every key is proven absent in an empty state", () => {
  const hasher = createStateHasher(sha256Bytes);
  expect(hasher.hashedMoment()).toBeNull();
  const hash = finish(hasher.hash(currentMoment(emptyStore())));
  const { proof } = hasher.prove(toBytes("a"), null) ?? expect.fail();
  expect(proof).toMatchObject({ siblings: [], neighbour: null });
  expect(hashFromProof(proof)).toBe(hash);
});

test("proofs are made against the previous state hash until the computation of the next one starts", () => {
  const changing = createFilledState(300);
  expect(changing.prove("key 1")).toBeNull();
  const before = changing.hash();
  for (let at = 0; at < 300; at += 1) changing.write("data", `key ${at}`, "later");
  const steps = changing.steps();
  const provenHashes: (string | null)[] = [];
  do {
    const proven = changing.prove("key 1");
    provenHashes.push(proven && hashFromProof(proven.proof));
    expect(proven?.proof.held?.value ?? "value 1").toBe("value 1");
  } while (steps.next().done !== true);
  expect(new Set(provenHashes)).toEqual(new Set([before, null]));
  expect(changing.prove("key 1")?.proof.held?.value).toBe("later");
});

const [present, absent] = [getProof("key 7"), getProof("key 51")];
const held: ProvenValue = present.held ?? expect.fail();
const salted = held.salt + held.value;
const cutAt = (length: number) => ({
  ...held,
  salt: toBytes(salted.slice(0, length)),
  value: toBytes(salted.slice(length)),
});
const other: Bytes = toBytes("key 8");

test.each<readonly [forgery: string, proof: StateProof]>([
  ["another key", { ...present, key: other }],
  ["another key's absence", { ...absent, key: other }],
  ["another value", { ...present, held: { ...held, value: toBytes("value 8") } }],
  ["another revision of the key", { ...present, held: { ...held, modRevision: 8 } }],
  ["another lease", { ...present, held: { ...held, lease: noBytes } }],
  ["another revision", { ...present, revision: present.revision + 1 }],
  ["bytes that moved to the value", { ...present, held: cutAt(15) }],
  ["bytes that moved to the salt", { ...present, held: cutAt(17) }],
  ["an existing key shown as absent", { ...present, held: null }],
  [
    "a key shown as its own neighbour",
    { ...getProof("key 7"), held: null, neighbour: computeLeaf("key 7") },
  ],
  ["an absent key shown as existing", { ...absent, held }],
  ["a truncated path", { ...present, siblings: present.siblings.slice(0, -1) }],
  ["an extended path", { ...present, siblings: [...present.siblings, "\0".repeat(32)] }],
  ["a truncated path of an absent key", { ...absent, siblings: absent.siblings.slice(0, -1) }],
  ["a wrong neighbour leaf for an absent key", { ...absent, neighbour: computeLeaf("key 8") }],
])("a forged proof is rejected: %s", (_forgery, proof) => {
  expect(hashFromProof(proof)).not.toBe(stateHash);
});

/** The leaf of an existing key, according to the documented layout. */
function computeLeaf(key: string): StateProof["neighbour"] {
  const {
    createRevision,
    modRevision,
    version,
    lease: onLease,
    ...rest
  } = getProof(key).held ?? expect.fail();
  const record = Buffer.alloc(27);
  record[0] = 3;
  for (const [at, each] of [createRevision, modRevision, version].entries()) {
    record.writeUIntBE(each, 1 + 6 * at, 6);
  }
  record.write(onLease, 19, "latin1");
  const valueHash = sha256Bytes(Buffer.from(rest.salt + rest.value, "latin1"));
  return {
    keyHash: sha256Bytes(Buffer.from(`\x04${key}`)),
    recordHash: sha256Bytes(Buffer.concat([record, Buffer.from(valueHash, "latin1")])),
  };
}
