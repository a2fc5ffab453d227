/** The replicated state of one process: the real state machine, fed by commits and snapshots. */

import type { Propose } from "../../../node/src/consensus/input.ts";
import type { Entry } from "../../../node/src/consensus/state/entry.ts";
import { type Hash, hash } from "../../../node/src/consensus/state/ids.ts";
import type { Replica } from "../../../node/src/consensus/state/replica.ts";
import type { Snapshot } from "../../../node/src/consensus/state/snapshot.ts";
import { createExecutor, type OnDenied } from "../../../node/src/runtime/state/executor.ts";
import type { Replicated } from "../../../node/src/runtime/state/replicated.ts";
import { counterKey } from "../../../node/src/stateMachine/counterKey.ts";
import { createLookup } from "../../../node/src/stateMachine/etcd/rights.ts";
import { idempotencyRecordKey } from "../../../node/src/stateMachine/idempotency.ts";
import type { Outcome } from "../../../node/src/stateMachine/outcome.ts";
import { createStateMachine } from "../../../node/src/stateMachine/stateMachine.ts";
import type { LeaseTimes } from "../../../node/src/stateMachine/transaction.ts";
import { type Bytes, toBytes } from "../../../node/src/store/bytes.ts";
import { changesAfter, versionAt } from "../../../node/src/store/keyspace.ts";
import { finish } from "../../../node/src/store/steps.ts";
import type { Moment, Store } from "../../../node/src/store/store.ts";
import { counterHandlers, parseCount } from "../../support/counterCommand.ts";
import { fastBytes } from "../digest.ts";
import { Violation } from "../oracle/violation.ts";

export type Applied = {
  /** The counter, as far as it is committed here. */
  count(): number;
  /** Whether a command with this key was committed here and is still remembered. */
  recalls(idempotencyKey: string): boolean;
  index(): number;
  restore(snapshot: Snapshot): void;
  /** Reads what is committed here. */
  read: Replicated["read"];
  /** The change by the last entry: equal on all replicas that applied it. */
  lastChange(): string;
  /** Executes requests, if this process leads. */
  carryOut(propose: Propose, replica: Replica): Propose;
  /** Returns the outcome of a command, if it is known. */
  apply(entry: Entry): Outcome | null;
  /** The state's hash at a mark that was applied here, otherwise undefined. */
  hashAt(index: number): Hash | undefined;
  /** The state as it is now. */
  state(): Uint8Array;
  /** The same, but only when `everyEntries` have been applied since the last capture. */
  capture(everyEntries: number): { readonly index: number; readonly state: Uint8Array } | null;
};

const denied: OnDenied = (_ticket, { code }) => {
  throw new Violation("permissions are off", code);
};

/** A fixed salt is enough: nobody guesses here. */
const salt = toBytes("0123456789abcdef");

export function createApplied(
  { snapshot }: Pick<Replica, "snapshot">,
  leaseTimes: LeaseTimes,
): Applied {
  const machine = createStateMachine({
    sha256: fastBytes,
    makeSalt: () => salt,
    leaseTimes,
    handlers: counterHandlers,
  });
  let appliedIndex = 0;
  let capturedIndex = 0;
  let before = machine.committed();
  const hashes = new Map<number, Hash>();
  if (snapshot !== null) restore(snapshot);

  function restore({ at, state }: Snapshot): void {
    if (!finish(machine.restore(state, at.index))) {
      throw new Violation("a snapshot can be read", `the one at ${at.index} cannot`);
    }
    appliedIndex = at.index;
    capturedIndex = at.index;
  }

  function readCommitted(space: "data" | "system", key: Bytes): Bytes | null {
    return versionAt(machine.store()[space], key, machine.committed()[space])?.value ?? null;
  }

  return {
    count: () => parseCount(readCommitted("data", counterKey)) ?? Number.NaN,
    recalls: (idempotencyKey) =>
      readCommitted("system", idempotencyRecordKey(idempotencyKey)) !== null,
    index: () => appliedIndex,
    restore,
    read(read) {
      const [store, at] = [machine.store(), machine.committed()];
      return read(store, at, createLookup(store, at.system));
    },
    lastChange: () => describeChange(machine.store(), before, machine.committed()),
    carryOut: (propose, replica) => createExecutor(machine)(propose, replica, denied),
    hashAt: (index) => hashes.get(index),
    apply({ index, term, timeMs, body }) {
      if (index !== appliedIndex + 1) {
        throw new Violation("entries are applied in order", `${index} after ${appliedIndex}`);
      }
      appliedIndex = index;
      before = machine.committed();
      if (body.kind === "mark") hashes.set(index, hash(finish(machine.hash()).padEnd(64, "0")));
      if (body.kind !== "command") return null;
      return machine.apply({ index, term, timeMs, payload: body.payload });
    },
    state: () => finish(machine.capture()),
    capture(everyEntries) {
      if (appliedIndex - capturedIndex < everyEntries) return null;
      capturedIndex = appliedIndex;
      return { index: appliedIndex, state: finish(machine.capture()) };
    },
  };
}

function describeChange(store: Store, before: Moment, after: Moment): string {
  const changes = (["data", "system"] as const).flatMap((space) =>
    [...changesAfter(store[space], before[space])]
      .filter(({ modRevision }) => modRevision <= after[space])
      .map(({ previous: _, ...version }) => version),
  );
  return JSON.stringify([after, changes]);
}
