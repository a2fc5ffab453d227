import { setImmediate as nextTurn } from "node:timers/promises";
import { expect, test } from "vitest";
import { type Hash, hash, term } from "../../../../node/src/consensus/state/ids.ts";
import { createMarks } from "../../../../node/src/runtime/state/marks.ts";
import type { StateMachine } from "../../../../node/src/stateMachine/stateMachine.ts";
import { makeSalt, sha256Bytes } from "../../../../node/src/storage/digest.ts";
import { noBytes, toBytes } from "../../../../node/src/store/bytes.ts";
import { stateHashFromProof } from "../../../../node/src/store/stateHash.ts";
import { finish } from "../../../../node/src/store/steps.ts";
import { encodeWrites, type Write } from "../../../../node/src/store/writes.ts";
import { createCurrentMachine, storeOptions } from "../../../support/storeCommands.ts";

/** Too many to hash in one turn of the event loop on any machine. */
const keyCount = 5_000;

function put(number: number): Write {
  const key = toBytes(`key ${number}`);
  return { kind: "put", space: "data", key, value: key, lease: noBytes, salt: makeSalt() };
}

function remove(number: number): Write {
  const [from, to] = [toBytes(`key ${number}`), toBytes(`key ${number}\0`)];
  return { kind: "delete", space: "data", from, to };
}

const computeStateHash = (machine: StateMachine): Hash =>
  hash(Buffer.from(finish(machine.hash()), "latin1").toString("hex"));

/** A member that has just restored the state of `source`, and counts the hashes that it computes. */
function restoredMember() {
  let index = 0;
  let hashCount = 0;
  const source = createCurrentMachine();
  const machine = createCurrentMachine({
    ...storeOptions,
    sha256(bytes) {
      hashCount += 1;
      return sha256Bytes(bytes);
    },
  });
  const marks = createMarks(machine);

  function apply(writes: readonly Write[], machines = [source, machine]): void {
    index += 1;
    const payload = encodeWrites(writes, sha256Bytes);
    for (const each of machines) each.apply({ index, term: term(1), timeMs: 0, payload });
  }

  function restore(): void {
    finish(machine.restore(finish(source.capture()), index));
    marks.restart();
  }

  async function built(): Promise<void> {
    while (marks.isBuildingTree()) await nextTurn();
  }

  apply(
    Array.from({ length: keyCount }, (_, at) => put(at)),
    [source],
  );
  restore();
  const hashAt = (at: number) => new Promise((resolve) => marks.hashAt(at, resolve));
  return { source, machine, marks, apply, restore, built, hashAt, hashCount: () => hashCount };
}

test("a restored state is usable before its Merkle tree is built, and proofs wait for the tree", async () => {
  const { source, machine, marks, apply, built } = restoredMember();
  const restoredHash = computeStateHash(source);
  apply([put(1), remove(2), put(keyCount)]);
  expect(machine.committed()).toEqual(source.committed());
  expect(marks.isBuildingTree()).toBe(true);
  expect(marks.prove(toBytes("key 2"))).toBeNull();

  // No mark follows, and the tree covers the state as it was restored.
  await built();
  const { stateHash, proof } = marks.prove(toBytes("key 2")) ?? expect.fail();
  expect(stateHash).toBe(restoredHash);
  expect(proof.held?.value).toBe("key 2");
  expect(Buffer.from(stateHashFromProof(proof, sha256Bytes) ?? "", "latin1").toString("hex")).toBe(
    stateHash,
  );
});

test("only the newest checkpoint marks wait for the Merkle tree, and their hashes include the changes of skipped marks", async () => {
  const { source, marks, apply, hashAt } = restoredMember();
  const expected: (Hash | undefined)[] = [];
  const hashes: Promise<unknown>[] = [];
  const reported: number[] = [];
  for (let mark = 0; mark < 30; mark += 1) {
    apply([put(mark % 4), remove(100 + mark), put(keyCount + mark), remove(keyCount + mark - 3)]);
    const stateHash = computeStateHash(source);
    expected.push(mark < 22 ? undefined : stateHash);
    marks.add(mark, (index) => reported.push(index));
    hashes.push(hashAt(mark));
  }
  expect(await Promise.all(hashes)).toEqual(expected);
  expect(reported).toEqual([22, 23, 24, 25, 26, 27, 28, 29]);
});

test("checkpoint marks that are skipped during a long hash computation do not change its result", async () => {
  const { source, marks, apply, built, hashAt } = restoredMember();
  await built();
  apply(Array.from({ length: keyCount }, (_, at) => put(at)));
  const first = computeStateHash(source);
  for (let mark = 0; mark < 20; mark += 1) {
    marks.add(mark, () => undefined);
    if (mark < 19) apply([remove(mark)]);
  }
  expect(await Promise.all([0, 1, 19].map(hashAt))).toEqual([
    first,
    undefined,
    computeStateHash(source),
  ]);
});

test("a second restore cancels the building of the first Merkle tree, and the checkpoint marks that wait for it", async () => {
  const { source, marks, apply, restore, built, hashAt, hashCount } = restoredMember();
  marks.add(1, () => expect.fail());
  const abandoned = hashAt(1);
  apply([put(7)], [source]);
  const before = hashCount();
  restore();
  expect(await abandoned).toBeUndefined();
  await built();
  // One tree takes four hashes for each leaf, and about 1.44 for the branches.
  expect((hashCount() - before) / keyCount).toBeLessThan(5.6);
  expect(marks.prove(toBytes("key 7"))?.stateHash).toBe(computeStateHash(source));
});
