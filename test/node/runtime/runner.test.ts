import { setImmediate as nextTurn } from "node:timers/promises";
import { expect, onTestFinished, test, vi } from "vitest";
import type { Input } from "../../../node/src/consensus/input.ts";
import type { Replica } from "../../../node/src/consensus/state/replica.ts";
import type { Journal } from "../../../node/src/runtime/ports.ts";
import { createRunner } from "../../../node/src/runtime/runner.ts";
import { a, b, c } from "../consensus/boots.ts";
import { createServingCluster } from "../consensus/protocol/cluster.ts";
import { findMessages, propose, receive } from "../consensus/support.ts";

/** Gives the replica an input that it must write, and waits until the runner has nothing left to do. */
async function runUntilWritten(replica: Replica, input: Input, isOverloaded = () => false) {
  const journal: Partial<Journal> = { write: async () => undefined };
  const send = vi.fn();
  const runner = createRunner({
    replica,
    journal: journal as Journal,
    send,
    executeBatch: ({ wallMs }) => ({
      kind: "propose",
      wallMs,
      commands: [{ ticket: 0, payload: Uint8Array.of(1) }],
    }),
    uncommitted: () => 0,
    isReady: () => true,
    isOverloaded,
    isAwaited: () => true,
    machineGuard: { filter: (next) => next, release: () => [] },
    clock: () => ({ monotonicMs: 0, wallMs: 0 }),
    tickMs: 2 ** 30,
    onInternalError: (error) => expect.unreachable(String(error)),
  });
  runner.start({ perform: () => undefined, pauseAfter: () => 0 });
  onTestFinished(runner.stop);
  runner.input(input);
  await nextTurn();
  await nextTurn();
  return { runner, send };
}

test("a leader counts its completed disk write towards the quorum without waiting for another input", async () => {
  const { runner } = await runUntilWritten(createServingCluster([a]).replica(a), propose(1));
  expect(runner.replica().commitIndex).toBe(2);
});

test("a follower acknowledges a completed disk write immediately, and tells its core with the next input", async () => {
  const cluster = createServingCluster([a, b, c]);
  const [append = expect.unreachable()] = findMessages(cluster.take(a, propose(1)), "append", b);
  const { runner, send } = await runUntilWritten(cluster.replica(b), receive(a, append));
  expect(send.mock.calls).toMatchObject([[{ message: { kind: "ack", matchIndex: 2 } }]]);
  expect(runner.replica().durable.lastIndex).toBe(1);

  runner.input({ kind: "attesting", members: [] });
  await nextTurn();
  expect(runner.replica().durable.lastIndex).toBe(2);
});

test("5.11 an overloaded follower keeps acknowledging its previous log position until it has caught up", async () => {
  const cluster = createServingCluster([a, b, c]);
  const nextAppend = () => {
    const [append = expect.unreachable()] = findMessages(cluster.take(a, propose(1)), "append", b);
    return append;
  };
  const [first, second] = [nextAppend(), nextAppend()];
  let isOverloaded = true;
  const { runner, send } = await runUntilWritten(
    cluster.replica(b),
    receive(a, first),
    () => isOverloaded,
  );
  const deliver = async (append: typeof first) => {
    runner.input(receive(a, append));
    await nextTurn();
    await nextTurn();
  };
  await deliver({ ...second, round: 7 });
  isOverloaded = false;
  await deliver({ ...second, round: 8 });
  expect(send.mock.calls.map(([{ message }]) => message)).toMatchObject([
    { matchIndex: 2, matchHash: first.entries[0]?.hash },
    { matchIndex: 2, matchHash: first.entries[0]?.hash, round: 7 },
    { matchIndex: 3, matchHash: second.entries[0]?.hash, round: 8 },
  ]);
});
