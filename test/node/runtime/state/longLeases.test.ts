/** The time of leases across changes of leader. All leaders share one log, and each has a clock of its own. */

import * as fc from "fast-check";
import { beforeEach, expect, test, vi } from "vitest";
import { mandate, term } from "../../../../node/src/consensus/state/ids.ts";
import { createLeaseClock } from "../../../../node/src/runtime/state/leaseClock.ts";
import {
  encodeRaiseVersion,
  newestVersion,
} from "../../../../node/src/stateMachine/clusterVersion.ts";
import { create } from "../../../../node/src/stateMachine/etcd/message.ts";
import { createLookup } from "../../../../node/src/stateMachine/etcd/rights.ts";
import * as schema from "../../../../node/src/stateMachine/etcd/schema.ts";
import { decode, encodeText } from "../../../../node/src/stateMachine/etcd/wire.ts";
import { encodeRequest } from "../../../../node/src/stateMachine/request.ts";
import {
  type CommandEntry,
  createStateMachine,
} from "../../../../node/src/stateMachine/stateMachine.ts";
import { encodeLatin1 } from "../../../../node/src/store/codec.ts";
import { finish } from "../../../../node/src/store/steps.ts";
import { requirePayload, storeOptions } from "../../../support/storeCommands.ts";
import { a } from "../../consensus/boots.ts";

function createCluster(version = newestVersion) {
  const log: CommandEntry[] = [];
  let [realMs, lastTerm] = [0, 0];
  let leader = startLeader(null);

  function startLeader(snapshot: Uint8Array | null) {
    lastTerm += 1;
    const own = { ...a, term: term(lastTerm), mandate: mandate(lastTerm), isSelf: true };
    const startedMs = realMs;
    const requests: Uint8Array[] = [];
    const state = { isTermApplied: true };
    const clock = createLeaseClock({
      replicated: () => ({
        read(read) {
          const [store, at] = [machine.store(), machine.committed()];
          return read(store, at, createLookup(store, at.system));
        },
      }),
      isTermApplied: () => state.isTermApplied,
      nowMs: () => realMs - startedMs,
      propose: (request) => void requests.push(request),
    });
    const machine = createStateMachine({ ...storeOptions, leaseTimes: clock });
    if (snapshot === null) for (const entry of log) machine.apply(entry);
    else finish(machine.restore(snapshot, log.length));
    return { machine, requests, state, own, sweep: () => clock.sweep(own) };
  }

  function commit(request: Uint8Array): string {
    const { machine, own } = leader;
    const position = { index: log.length + 1, term: own.term, timeMs: 0 };
    const entry = { ...position, payload: requirePayload(machine.propose(request, position)) };
    log.push(entry);
    const outcome = machine.apply(entry);
    return outcome?.kind === "applied" ? outcome.result : expect.fail("expected a result");
  }

  const send = (service: string, command: string) =>
    commit(encodeRequest({ caller: null, service, idempotencyKey: null, command }));

  commit(encodeRaiseVersion(version));

  return {
    log,
    realMs: () => realMs,
    leader: () => leader,
    grant: (ID: bigint, TTL: number) =>
      send("etcd/lease-grant", encodeText(schema.leaseGrantRequest, { ID, TTL })),
    revoke: (ID: bigint) =>
      send("etcd/lease-revoke", encodeText(schema.leaseRevokeRequest, { ID })),
    keepAlive: (ID: bigint) =>
      send("etcd/lease-keep-alive", encodeText(schema.leaseKeepAliveRequest, { ID })),
    timeToLive(ID: bigint): number {
      const request = create(schema.leaseTimeToLiveRequest, { ID });
      const command = encodeText(schema.leaseTimeToLiveRequest, request);
      const result = send("etcd/lease-time-to-live", command);
      return decode(schema.leaseTimeToLiveResponse, encodeLatin1(result)).TTL;
    },
    pass(seconds: number): void {
      for (let passed = 0; passed < seconds; passed += 1) {
        leader.sweep();
        leader.requests.splice(0).forEach(commit);
        realMs += 1_000;
      }
    },
    changeLeader({ fromSnapshot = false } = {}): void {
      leader = startLeader(fromSnapshot ? finish(leader.machine.capture()) : null);
    },
    raiseVersion: () => commit(encodeRaiseVersion(newestVersion)),
  };
}

/** A sweep that is interrupted on a slow machine goes on in the next turn, so `pass` needs a fixed clock. */
beforeEach(() => {
  const fixed = vi.spyOn(performance, "now").mockReturnValue(0);
  return () => fixed.mockRestore();
});

test.each([false, true])(
  "a long lease keeps its remaining time across changes of leader (from a snapshot: %s)",
  (fromSnapshot) => {
    const { grant, pass, changeLeader, timeToLive } = createCluster();
    grant(7n, 3_600);
    pass(401);
    changeLeader({ fromSnapshot });
    expect(timeToLive(7n)).toBe(3_201);
    pass(101);
    changeLeader({ fromSnapshot });
    pass(3_100);
    expect(timeToLive(7n)).toBe(1);
    pass(2);
    expect(timeToLive(7n)).toBe(-1);
  },
);

test("a long lease's TTL starts to count down five minutes after its renewal, however often the leader changes", () => {
  const { grant, keepAlive, pass, changeLeader, timeToLive } = createCluster();
  grant(7n, 600);
  pass(500);
  keepAlive(7n);
  for (const expected of [600, 600, 600, 501, 401]) {
    pass(101);
    changeLeader();
    expect(timeToLive(7n)).toBe(expected);
  }
});

test.each([
  { order: "before", secondsBefore: 0 },
  { order: "after", secondsBefore: 1 },
])(
  "a long lease in a store of version 2 gets its full TTL once, if the raise comes $order the term's checkpoint",
  ({ secondsBefore }) => {
    const { grant, pass, raiseVersion, changeLeader, timeToLive } = createCluster(2);
    grant(7n, 600);
    pass(501);
    changeLeader();
    pass(secondsBefore);
    raiseVersion();
    pass(101 - secondsBefore);
    changeLeader();
    expect(timeToLive(7n)).toBe(500);
  },
);

test("idle leases together cost one log entry every five seconds, and none unless a lease is long", () => {
  const { log, grant, revoke, pass, leader } = createCluster();
  const keysBefore = leader().machine.store().system.keyCount;
  grant(1n, 59);
  const lengthBefore = log.length;
  pass(50);
  expect(log).toHaveLength(lengthBefore);
  revoke(1n);
  const leases = Array.from({ length: 100 }, (_, at) => BigInt(at + 1));
  for (const lease of leases) grant(lease, 60);
  const granted = log.length;
  pass(51);
  expect(log).toHaveLength(granted + 10);
  for (const lease of leases) revoke(lease);
  pass(50);
  expect(log).toHaveLength(granted + 10 + leases.length);
  // Only the checkpoint is left.
  expect(leader().machine.store().system.keyCount).toBe(keysBefore + 1);
});

test("a new leader counts down no lease before it has applied the entries of earlier terms", () => {
  const { grant, pass, changeLeader, leader, timeToLive } = createCluster();
  grant(7n, 3);
  changeLeader();
  leader().state.isTermApplied = false;
  pass(10);
  expect(timeToLive(7n)).toBe(3);
});

const step = fc.oneof(
  fc.integer({ min: 1, max: 25 }),
  fc.constantFrom("renew", "change", "change by snapshot"),
);

test("a lease never expires before the TTL that its last renewal returned", async () => {
  await fc.assert(
    fc.property(fc.array(step, { maxLength: 25, size: "max" }), (steps) => {
      const cluster = createCluster();
      cluster.grant(7n, 60);
      let promisedMs = 60_000;
      for (const each of steps) {
        if (typeof each === "number") cluster.pass(each);
        else if (each === "renew") cluster.keepAlive(7n);
        else cluster.changeLeader({ fromSnapshot: each === "change by snapshot" });
        if (cluster.realMs() >= promisedMs) return;
        if (each === "renew") promisedMs = cluster.realMs() + 60_000;
        expect(cluster.timeToLive(7n) * 1_000).toBeGreaterThanOrEqual(
          promisedMs - cluster.realMs(),
        );
      }
    }),
  );
});
