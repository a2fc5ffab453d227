import * as fc from "fast-check";
import { expect, test } from "vitest";
import type { Ticket } from "../../../../node/src/consensus/input.ts";
import { term } from "../../../../node/src/consensus/state/ids.ts";
import type { Replica } from "../../../../node/src/consensus/state/replica.ts";
import { createExecutor } from "../../../../node/src/runtime/state/executor.ts";
import { create, type Message } from "../../../../node/src/stateMachine/etcd/message.ts";
import * as schema from "../../../../node/src/stateMachine/etcd/schema.ts";
import { decode, encodeText } from "../../../../node/src/stateMachine/etcd/wire.ts";
import { encodeRequest } from "../../../../node/src/stateMachine/request.ts";
import type { CommandEntry, StateMachine } from "../../../../node/src/stateMachine/stateMachine.ts";
import { prefixInterval, toBytes } from "../../../../node/src/store/bytes.ts";
import { visitKeys } from "../../../../node/src/store/keyspace.ts";
import { finish } from "../../../../node/src/store/steps.ts";
import type { Moment, Store } from "../../../../node/src/store/store.ts";
import {
  createCurrentMachine,
  requirePayload,
  storeOptions,
} from "../../../support/storeCommands.ts";

const options = { ...storeOptions, makeSalt: () => toBytes("s".repeat(16)) };
const keyCount = 5_000;
const lease = 7n;
const keyAt = (number: number) => toBytes(`k${String(number).padStart(5, "0")}`);

function makeRequest<Value>(service: string, message: Message<Value>, value: Partial<Value>) {
  const command = encodeText(message, create(message, value));
  return encodeRequest({ caller: null, service: `etcd/${service}`, idempotencyKey: null, command });
}

const makeTxn = (...ops: Partial<schema.RequestOp>[]) =>
  makeRequest("txn", schema.txnRequest, { success: ops.map((op) => create(schema.requestOp, op)) });
const put = (number: number, onLease = 0n) => ({
  request_put: create(schema.putRequest, { key: keyAt(number), lease: onLease }),
});
const deletion = (from: number, to: number, prev_kv = false) => ({
  request_delete_range: create(schema.deleteRangeRequest, {
    key: keyAt(from),
    range_end: keyAt(to),
    prev_kv,
  }),
});
const revocation = makeRequest("lease-revoke", schema.leaseRevokeRequest, { ID: lease });
const large = { key: toBytes("large"), value: toBytes("v".repeat(100_000)) };
const readLarge = { request_range: create(schema.rangeRequest, { key: large.key }) };
/** Deletes keys, and is refused afterwards, because its response is too large. */
const makeOversizedTxn = (from: number, to: number) =>
  makeTxn(deletion(from, to), ...Array.from({ length: 80 }, () => readLarge));

/** A machine with `count` keys. Those that `isLeased` picks are on one lease. */
function createFilledMachine(count: number, isLeased: (number: number) => boolean) {
  const machine = createCurrentMachine(options);
  let index = 0;
  const run = (request: Uint8Array) => {
    index += 1;
    const position = { index, term: term(1), timeMs: 0 };
    return machine.apply({
      ...position,
      payload: requirePayload(machine.propose(request, position)),
    });
  };
  run(makeRequest("lease-grant", schema.leaseGrantRequest, { ID: lease, TTL: 60 }));
  run(makeTxn({ request_put: create(schema.putRequest, large) }));
  for (let from = 0; from < count; from += 125) {
    const numbers = Array.from({ length: 125 }, (_, at) => from + at);
    run(makeTxn(...numbers.map((number) => put(number, isLeased(number) ? lease : 0n))));
  }
  return { machine, run };
}

const state = finish(createFilledMachine(keyCount, (number) => number % 3 === 0).machine.capture());
const firstIndex = 1_000;

function restored(): StateMachine {
  const machine = createCurrentMachine(options);
  finish(machine.restore(state, firstIndex));
  return machine;
}

function countKeys({ data }: Store, at: Moment): number {
  let count = 0;
  visitKeys(data, prefixInterval(toBytes("k")), at.data, () => {
    count += 1;
    return true;
  });
  return count;
}

/** A leader whose turns are over after a single step. */
function createSingleStepLeader() {
  const machine = restored();
  const execute = createExecutor(machine, 0);
  const log = { index: firstIndex, term: 2 };
  /** @returns the request's entry, or null if it was put back */
  function turn(ticket: number, request: Uint8Array): CommandEntry | null {
    const replica = { leadership: { stage: "active", term: log.term }, log: { last: log } };
    const commands = [{ ticket: ticket as Ticket, payload: request }];
    const [done] = execute(
      { kind: "propose", wallMs: 0, commands },
      replica as unknown as Replica,
      () => expect.fail("nothing is denied here"),
      (left) => expect(left).toEqual(commands),
    ).commands;
    if (done === undefined) return null;
    log.index += 1;
    return { index: log.index, term: term(log.term), timeMs: 0, payload: done.payload };
  }
  return { machine, log, turn };
}

test("a request that waits for the disk is requeued, and does not run until its value is loaded", async () => {
  const loaded = Promise.withResolvers<void>();
  let steps = 0;
  const execute = createExecutor({
    ...restored(),
    *proposeInSteps() {
      yield loaded.promise;
      steps += 1;
      return { payload: Uint8Array.of(1) };
    },
  });
  const replica = { leadership: { stage: "active", term: 2 }, log: { last: { index: 1 } } };
  const commands = [{ ticket: 1, payload: new Uint8Array() }];
  const waits: (Promise<void> | null)[] = [];
  const turn = () =>
    execute(
      { kind: "propose", wallMs: 0, commands },
      replica as unknown as Replica,
      () => expect.fail("nothing is denied here"),
      (_left, until) => waits.push(until),
    ).commands.length;
  expect([turn(), turn(), steps]).toEqual([0, 0, 0]);
  expect(waits).toEqual([expect.any(Promise), expect.any(Promise)]);
  loaded.resolve();
  await waits[0];
  expect([turn(), steps]).toEqual([1, 1]);
});

test("a large deletion takes many event loop turns, during which readers still see all of its keys", () => {
  const { machine, turn } = createSingleStepLeader();
  const request = makeTxn(deletion(0, keyCount));
  let [entry, turns] = [turn(1, request), 1];
  for (; entry === null; entry = turn(1, request)) {
    turns += 1;
    expect(countKeys(machine.store(), machine.committed())).toBe(keyCount);
    expect(machine.readWithEntries([], countKeys)).toBe(keyCount);
  }
  expect(turns).toBeGreaterThan(3);

  const follower = restored();
  const steps = follower.applyInSteps(entry);
  let stepCount = 0;
  for (; steps.next().done !== true; stepCount += 1) {
    expect(follower.readWithEntries([entry], countKeys)).toBe(keyCount);
  }
  expect(stepCount).toBeGreaterThan(3);
  expect(countKeys(follower.store(), follower.committed())).toBe(0);

  const outcome = machine.apply(entry);
  if (outcome?.kind !== "applied") return expect.fail("expected an answer");
  const { responses } = decode(schema.txnResponse, Buffer.from(outcome.result, "latin1"));
  expect(responses[0]?.response_delete_range?.deleted).toBe(keyCount);
});

const number = fc.nat(keyCount);
const requests = fc.oneof(
  fc.tuple(number, number, fc.boolean()).map((each) => makeTxn(deletion(...each))),
  fc.tuple(fc.nat(500), number).map((each) => makeOversizedTxn(...each)),
  number.map((at) => makeTxn(put(at))),
  fc.constant(revocation),
);
/** What happens between the first turns of a request. */
const interruptions = fc.array(
  fc.constantFrom("nothing", "core appends", "commit", "caller leaves", "new term"),
  { maxLength: 4 },
);

test("an interrupted request has the same effect as an uninterrupted one, or none", async () => {
  const schedules = fc.array(fc.tuple(requests, interruptions), { maxLength: 6 });
  const property = fc.property(schedules, (schedule) => {
    const { machine, log, turn } = createSingleStepLeader();
    const [reference, follower] = [restored(), restored()];
    const uncommitted: { readonly request: Uint8Array; readonly entry: CommandEntry }[] = [];

    function commit(): void {
      for (const { request, entry } of uncommitted.splice(0)) {
        const { payload, ...position } = entry;
        expect(
          Buffer.from(requirePayload(reference.propose(request, position))).equals(payload),
        ).toBe(true);
        expect(machine.apply(entry)).toEqual(reference.apply(entry));
        follower.apply(entry);
      }
    }

    for (const [ticket, [request, events]] of schedule.entries()) {
      let entry = turn(ticket, request);
      for (let at = 0; entry === null && events[at] !== "caller leaves"; at += 1) {
        if (events[at] === "core appends") log.index += 1;
        if (events[at] === "commit" || events[at] === "new term") commit();
        if (events[at] === "new term") log.term += 1;
        entry = turn(ticket, request);
      }
      if (entry !== null) uncommitted.push({ request, entry });
    }
    commit();
    const [own, ...others] = [machine, reference, follower].map((each) => [
      finish(each.hash()),
      storeOptions.sha256(finish(each.capture())),
    ]);
    expect(others).toEqual([own, own]);
  });
  await fc.assert(property, { seed: 1, numRuns: 25 });
});

test("a lease with more keys than one entry can delete is revoked in several entries, and cannot be renewed in between", () => {
  const count = 70_000;
  const { machine, run } = createFilledMachine(count, () => true);
  expect(run(revocation)).toMatchObject({ kind: "applied" });
  expect(countKeys(machine.store(), machine.committed())).toBe(count - 50_000);
  const renewed = run(makeRequest("lease-keep-alive", schema.leaseKeepAliveRequest, { ID: lease }));
  if (renewed?.kind !== "applied") return expect.fail("expected an answer");
  expect(decode(schema.leaseKeepAliveResponse, Buffer.from(renewed.result, "latin1")).TTL).toBe(0);
  expect(run(makeTxn(put(count, lease)))).toMatchObject({ kind: "refused" });
  expect(run(revocation)).toMatchObject({ kind: "applied" });
  expect(countKeys(machine.store(), machine.committed())).toBe(0);
});
