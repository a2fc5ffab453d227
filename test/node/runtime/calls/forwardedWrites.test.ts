import { expect, test } from "vitest";
import { term } from "../../../../node/src/consensus/state/ids.ts";
import type { CommandResult } from "../../../../node/src/runtime/api/storeAccess.ts";
import { CallError } from "../../../../node/src/runtime/calls/calls.ts";
import { createForwardedWrites } from "../../../../node/src/runtime/calls/forwardedWrites.ts";
import { create } from "../../../../node/src/stateMachine/etcd/message.ts";
import * as schema from "../../../../node/src/stateMachine/etcd/schema.ts";
import { encodeText } from "../../../../node/src/stateMachine/etcd/wire.ts";
import { loggedResultBytesMax } from "../../../../node/src/stateMachine/forwardedWrites.ts";
import { encodeRequest, type Request } from "../../../../node/src/stateMachine/request.ts";
import { toBytes } from "../../../../node/src/store/bytes.ts";
import { finish } from "../../../../node/src/store/steps.ts";
import {
  createCurrentMachine,
  requirePayload,
  storeOptions,
} from "../../../support/storeCommands.ts";

const callMsMax = 1_000;
const key = toBytes("key");

function toRequest(service: string, command: string): Request {
  return { caller: null, idempotencyKey: null, service, command };
}

function txn(operation: Partial<schema.RequestOp>): Request {
  const success = [create(schema.requestOp, operation)];
  const command = encodeText(schema.txnRequest, create(schema.txnRequest, { success }));
  return toRequest("etcd/txn", command);
}

function put(value: string, prev_kv = false): Request {
  return txn({ request_put: create(schema.putRequest, { key, value: toBytes(value), prev_kv }) });
}

const deleteKey = txn({
  request_delete_range: create(schema.deleteRangeRequest, { key, prev_kv: true }),
});
const increment = toRequest("counter", "5");
const grant = toRequest(
  "etcd/lease-grant",
  encodeText(schema.leaseGrantRequest, create(schema.leaseGrantRequest, { ID: 7n, TTL: 60 })),
);

/** A leader of term 1, and a follower that forwards writes to it. */
function setUp() {
  const clock = { nowMs: 0 };
  const writes = createForwardedWrites({ ...storeOptions, callMsMax, nowMs: () => clock.nowMs });
  const leader = createCurrentMachine();
  const follower = createCurrentMachine({
    ...storeOptions,
    onWritesApplied: writes.onWritesApplied,
  });
  let index = 0;

  /** Executes a request, and applies its entry on both members. */
  function commit(request: Request | Uint8Array) {
    index += 1;
    const position = { index, term: term(1), timeMs: 0 };
    const entry = { ...position, payload: requirePayload(leader.propose(request, position)) };
    follower.apply(entry);
    return { payload: entry.payload, outcome: leader.apply(entry) };
  }

  function forward(request: Request) {
    const response = Promise.withResolvers<CommandResult>();
    let sent: Uint8Array = new Uint8Array();
    const result = writes.forward(term(1), (forwarding) => {
      sent = encodeRequest(request, forwarding);
      return response.promise;
    });
    async function loseLeader(): Promise<void> {
      response.reject(new CallError({ code: "leader.lost" }, "the connection was lost"));
      await response.promise.catch(() => undefined);
    }
    const outcome = result.then(
      (applied) => ({ kind: "applied", ...applied }),
      (error: CallError) => error.fault.code,
    );
    return { sent, response, loseLeader, outcome };
  }

  return { clock, writes, leader, follower, commit, forward };
}

test.each([
  ["put", put("new")],
  ["put that returns the previous value", put("new", true)],
  ["deletion", deleteKey],
  ["lease grant", grant],
  ["increment", increment],
])("a forwarded %s whose leader is lost gets its response from the log", async (_, request) => {
  const { commit, forward, writes } = setUp();
  commit(put("old"));
  const call = forward(request);
  await call.loseLeader();
  writes.sweep();
  const { outcome } = commit(call.sent);
  writes.onTermApplied(term(2));
  expect(await call.outcome).toEqual(outcome);
});

test("a forwarded put's entry is no larger than that of the leader's own client", () => {
  const { commit, forward } = setUp();
  expect(commit(forward(put("a")).sent).payload).toHaveLength(commit(put("a")).payload.length);
});

test("a response in the log changes nothing in the store", () => {
  const [forwarded, direct] = [setUp(), setUp()];
  forwarded.commit(forwarded.forward(increment).sent);
  direct.commit(increment);
  expect(forwarded.follower.committed()).toEqual(direct.follower.committed());
  expect(finish(forwarded.follower.hash())).toBe(finish(forwarded.leader.hash()));
});

test.each([
  ["puts", put("same")],
  ["increments", increment],
])(
  "of two identical %s, only the one that is missing from the log is sent again",
  async (_, request) => {
    const { commit, forward, writes } = setUp();
    const [missing, committed] = [forward(request), forward(request)];
    commit(request);
    const { outcome } = commit(committed.sent);
    writes.onTermApplied(term(2));
    expect(await missing.outcome).toBe("leader.unknown");
    expect(await committed.outcome).toEqual(outcome);
  },
);

test("a forwarded write that changed nothing can be sent again", async () => {
  const { commit, forward, writes } = setUp();
  const call = forward(deleteKey);
  commit(call.sent);
  writes.onTermApplied(term(2));
  expect(await call.outcome).toBe("leader.unknown");
});

test("a leader does not execute a request that was forwarded for an earlier term", () => {
  const { forward, leader } = setUp();
  const proposed = leader.propose(forward(increment).sent, { index: 1, term: term(3), timeMs: 0 });
  expect(proposed).toEqual({ payload: null, fault: { code: "leader.unknown" } });
});

test("a forwarded write waits while its term may still commit it, and then has an unknown outcome", async () => {
  const { clock, forward, writes } = setUp();
  const call = forward(increment);
  await call.loseLeader();
  writes.onTermApplied(term(1));
  clock.nowMs = callMsMax;
  writes.sweep();
  expect(await call.outcome).toBe("leader.lost");
});

test.each([
  ["its term", 1, "leader.lost"],
  ["a later term", 2, "leader.lost"],
  ["an earlier term", 0, "leader.unknown"],
])("after a snapshot of %s (%i), a write that is not found fails with %s", async (_, at, code) => {
  const { forward, writes } = setUp();
  const call = forward(increment);
  await call.loseLeader();
  writes.onSnapshot({ term: term(at) });
  writes.onTermApplied(term(2));
  writes.sweep();
  expect(await call.outcome).toBe(code);
});

test("a write whose response is too long for the log is never sent again", async () => {
  const { commit, forward, writes } = setUp();
  const large = put("v".repeat(loggedResultBytesMax), true);
  commit(large);
  const [answered, lost] = [forward(large), forward(deleteKey)];
  commit(answered.sent);
  expect(commit(lost.sent).payload.length).toBeLessThan(200);
  writes.onTermApplied(term(2));
  answered.response.resolve({ index: 2, term: term(1), result: "from the leader" });
  await lost.loseLeader();
  writes.sweep();
  expect(await answered.outcome).toMatchObject({ result: "from the leader" });
  expect(await lost.outcome).toBe("leader.lost");
});

test("a leader's refusal ends a forwarded write at once", async () => {
  const call = setUp().forward(increment);
  call.response.reject(new CallError({ code: "command.denied", reason: "no" }, "denied"));
  expect(await call.outcome).toBe("command.denied");
});

test("a stopping node reports an unknown outcome for forwarded writes", async () => {
  const { forward, writes } = setUp();
  const call = forward(increment);
  writes.rejectAll();
  expect(await call.outcome).toBe("leader.lost");
});
