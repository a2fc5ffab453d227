import { expect, test, vi } from "vitest";
import { createRowProver } from "../../../node/src/startup/rowProofs.ts";
import { noBytes, toBytes } from "../../../node/src/store/bytes.ts";
import { put } from "../../../node/src/store/keyspace.ts";
import { currentMoment, emptyStore } from "../../../node/src/store/store.ts";

type Arguments = Parameters<typeof createRowProver>;

/** A member whose log is never signed. It has the rows "0" to "299". */
function createProver() {
  const store = emptyStore();
  function write(key: string, revision: number): void {
    put(store.data, { key: toBytes(key), value: noBytes, lease: noBytes, salt: noBytes }, revision);
    store.data.revision = revision;
  }
  for (let nth = 0; nth < 300; nth += 1) write(String(nth), 2);
  const command = vi.fn(async () => ({ index: 5, result: "1" }));
  const query = async (_: unknown, read: (...view: unknown[]) => unknown) =>
    read(store, currentMoment(store));
  const replica = () => ({ leadership: null, following: null });
  const pause = vi.fn(() => new Promise(() => undefined));
  const signing = { nowMs: () => 0, msMax: 1, certificates: { newest: async () => null }, pause };
  const prove = createRowProver(
    { command, query } as unknown as Arguments[0],
    { signing, runner: { replica } } as unknown as Arguments[1],
    async () => ({ kind: "done", index: 5 }),
  );
  async function ask(keys: readonly unknown[]): Promise<void> {
    for (const key of keys) prove(toBytes(String(key))).catch(expect.unreachable);
    await new Promise(setImmediate);
  }
  return { prove, ask, write, command, pause };
}

test("a missing row costs no log entry", async () => {
  const { prove, command } = createProver();
  expect(await prove(toBytes("none"))).toBeNull();
  expect(command).not.toHaveBeenCalled();
});

test("callers share the proof of a row, unless it has changed since", async () => {
  const { ask, write, command } = createProver();
  await ask(Array(1_000).fill(7));
  expect(command).toHaveBeenCalledTimes(1);
  write("7", 3);
  await ask([7]);
  expect(command).toHaveBeenCalledTimes(2);
});

test("the proofs in progress are limited, and wait for one checkpoint together", async () => {
  const { prove, ask, command, pause } = createProver();
  await ask([...Array(256).keys()]);
  await expect(prove(toBytes("299"))).rejects.toThrow("too many slow requests");
  expect([command.mock.calls.length, pause.mock.calls.length]).toEqual([256, 1]);
});
