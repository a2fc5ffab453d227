/** A member's state on a real data directory, without consensus: every entry is committed at once. */
import { expect } from "vitest";
import { emptyFrontier, extend } from "../../node/src/consensus/checkpoints/merkle.ts";
import { type Entry, makeEntry } from "../../node/src/consensus/state/entry.ts";
import { origin } from "../../node/src/consensus/state/log.ts";
import { type Captured, createCapturer } from "../../node/src/runtime/state/captures.ts";
import { create } from "../../node/src/stateMachine/etcd/message.ts";
import { putRequest } from "../../node/src/stateMachine/etcd/schema.ts";
import { wrapPut } from "../../node/src/stateMachine/etcd/singlePut.ts";
import { encode } from "../../node/src/stateMachine/etcd/wire.ts";
import { encodeRequest } from "../../node/src/stateMachine/request.ts";
import {
  createStateMachine,
  type StateMachineOptions,
} from "../../node/src/stateMachine/stateMachine.ts";
import { sha256Chain, sha256Tree } from "../../node/src/storage/digest.ts";
import { toBytes } from "../../node/src/store/bytes.ts";
import type { Steps } from "../../node/src/store/steps.ts";
import {
  makeAppendWrite,
  membership,
  openTestJournal,
  toPosition,
} from "../node/storage/sample.ts";
import { storeOptions } from "./storeCommands.ts";

/** The manifest in test/node/released is sealed with this key. */
const sealKey = Buffer.alloc(32, 3);
const sealKeys = { current: () => sealKey, accepted: () => [sealKey] };

export async function openDiskMember(
  directory: string,
  options: StateMachineOptions = storeOptions,
) {
  const { journal, lines, counted } = await openTestJournal(directory, { segmentBytesMax: 65_536 });
  const { snapshot, entries } = journal.recovered;
  const files = journal.openStoreFiles({
    listOffered: () => [],
    sealKeys,
    inMemoryKeys: [],
    fetchValues: async () => {},
    readOwnState: () => Promise.reject(new Error("this member fetches no snapshots")),
  });
  const machine = createStateMachine({ ...options, values: files.values });
  const capturer = createCapturer(machine, files);
  let last = snapshot?.at ?? origin;
  let tree = snapshot?.tree ?? emptyFrontier;

  function apply(entry: Entry): void {
    if (entry.body.kind === "command") machine.apply({ ...entry, payload: entry.body.payload });
    last = toPosition(entry);
    tree = extend(tree, [entry.hash], sha256Tree);
  }

  async function append(entry: Entry): Promise<void> {
    await journal.write([makeAppendWrite([entry])]);
    apply(entry);
  }

  if (snapshot !== null) {
    const { at, state } = snapshot;
    const steps = machine.restoreWith({ ...at, state }, (decode) => files.read(snapshot, decode));
    expect(await runSteps(steps)).toBe(true);
    files.noteRestored();
    capturer.restart(snapshot);
  }
  entries.forEach(apply);

  return {
    machine,
    lines,
    counted,
    recovered: { snapshot, entries },
    /** Takes an entry that another member has proposed. */
    append,
    async propose(request: Uint8Array): Promise<Entry> {
      const position = { index: last.index + 1, term: last.term, timeMs: 1_800_000_000_000 };
      const payload = machine.propose(request, position).payload ?? expect.fail();
      const entry = makeEntry(position, { kind: "command", payload }, last.hash, sha256Chain);
      await append(entry);
      return entry;
    },
    /** Resolves once a snapshot is durable. It must be due, with one snapshot in `everyEntries`. */
    async takeSnapshot(everyEntries = 1): Promise<void> {
      const { state } = await new Promise<Captured>((resolve) => {
        capturer.capture(last, everyEntries, resolve);
      });
      const taken = { at: last, membership: snapshot?.membership ?? membership, tree, state };
      await journal.write([{ kind: "snapshot", snapshot: taken, keepAfter: last.index }]);
    },
    close: () => journal.close(),
  };
}

export function encodePut(key: string, value: string): Uint8Array {
  const put = create(putRequest, { key: toBytes(key), value: toBytes(value) });
  const command = wrapPut(encode(putRequest, put));
  return encodeRequest({ caller: null, idempotencyKey: null, service: "etcd/txn", command });
}

export async function runSteps<Result>(steps: Steps<Result>): Promise<Result> {
  for (;;) {
    const next = steps.next();
    if (next.done === true) return next.value;
    await next.value;
  }
}
