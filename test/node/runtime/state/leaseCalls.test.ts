/** Keep-alives and time-to-live without a log entry, on leaders that share one log. */
import * as fc from "fast-check";
import { beforeEach, expect, test, vi } from "vitest";
import { mandate, term } from "../../../../node/src/consensus/state/ids.ts";
import type { StoreReader } from "../../../../node/src/runtime/api/storeAccess.ts";
import { CallError } from "../../../../node/src/runtime/calls/calls.ts";
import { withLeaseCalls } from "../../../../node/src/runtime/state/leaseCalls.ts";
import { createLeaseClock } from "../../../../node/src/runtime/state/leaseClock.ts";
import { create } from "../../../../node/src/stateMachine/etcd/message.ts";
import { createLookup, withExternalAuth } from "../../../../node/src/stateMachine/etcd/rights.ts";
import * as schema from "../../../../node/src/stateMachine/etcd/schema.ts";
import { decode, encodeText } from "../../../../node/src/stateMachine/etcd/wire.ts";
import { decodeRequest, type Request } from "../../../../node/src/stateMachine/request.ts";
import type { CommandEntry } from "../../../../node/src/stateMachine/stateMachine.ts";
import { toBytes } from "../../../../node/src/store/bytes.ts";
import { encodeLatin1 } from "../../../../node/src/store/codec.ts";
import { createCurrentMachine, storeOptions } from "../../../support/storeCommands.ts";
import { a } from "../../consensus/boots.ts";

type World = { readonly log: CommandEntry[]; realMs: number; term: number; rootPassword?: string };

function createWorld(): World {
  return { log: [], realMs: 0, term: 0 };
}

function makeRequest(name: string, command: string, caller: string | null = "root"): Request {
  return { caller, service: `etcd/${name}`, idempotencyKey: null, command };
}

/** Deposes the former leader, which does not notice until it asks for a confirmation. */
function startLeader(world: World) {
  world.term += 1;
  const own = { ...a, term: term(world.term), mandate: mandate(world.term), isSelf: true };
  const externalAuth = { rootPassword: world.rootPassword ?? null };
  const startedMs = world.realMs;
  const counts = { rounds: 0, reads: 0 };
  const proposed: Uint8Array[] = [];
  const clock = createLeaseClock({
    replicated: () => ({ read }),
    isTermApplied: () => true,
    nowMs: () => world.realMs - startedMs,
    propose: (request) => void proposed.push(request),
  });
  const machine = createCurrentMachine({ ...storeOptions, ...externalAuth, leaseTimes: clock });
  for (const entry of world.log) machine.apply(entry);

  function read<Value>(reading: StoreReader<Value>): Value {
    counts.reads += 1;
    const [store, at] = [machine.store(), machine.committed()];
    return reading(store, at, withExternalAuth(createLookup(store, at.system), externalAuth));
  }

  function requireQuorum(): void {
    if (world.term !== own.term) throw new CallError({ code: "leader.unknown" }, "deposed");
  }

  /** Executes a request. @returns a function that commits it */
  function begin(request: Request) {
    requireQuorum();
    const position = { index: world.log.length + 1, term: own.term, timeMs: 0 };
    const proposal = machine.propose(request, position);
    if (proposal.payload === null) throw new CallError(proposal.fault, proposal.fault.code);
    const entry = { ...position, payload: proposal.payload };
    world.log.push(entry);
    return () => {
      const outcome = machine.apply(entry);
      return outcome?.kind === "applied" ? outcome : expect.fail("expected a result");
    };
  }

  const execute = withLeaseCalls({
    clock,
    read,
    leaderTerm: () => own.term,
    async confirmLeadership() {
      counts.rounds += 1;
      requireQuorum();
      return { index: world.log.length, term: own.term };
    },
    commit: async (request) => begin(request)(),
  });

  return {
    counts,
    begin,
    execute,
    grant: (ID: bigint, TTL: number) =>
      begin(makeRequest("lease-grant", encodeText(schema.leaseGrantRequest, { ID, TTL })))(),
    async keepAlive(ID: bigint): Promise<number> {
      const command = encodeText(schema.leaseKeepAliveRequest, { ID });
      const { result } = await execute(makeRequest("lease-keep-alive", command));
      return decode(schema.leaseKeepAliveResponse, encodeLatin1(result)).TTL;
    },
    async timeToLive(ID: bigint, caller: string | null = "root") {
      const command = encodeText(schema.leaseTimeToLiveRequest, { ID, keys: true });
      const { result } = await execute(makeRequest("lease-time-to-live", command, caller));
      return decode(schema.leaseTimeToLiveResponse, encodeLatin1(result));
    },
    pass(seconds: number): void {
      for (let passed = 0; passed < seconds; passed += 1) {
        clock.sweep(own);
        for (const each of proposed.splice(0)) begin(decodeRequest(each) ?? expect.fail())();
        world.realMs += 1_000;
      }
    },
  };
}

function putOn(lease: bigint, keys: readonly string[]): Request {
  const success = keys.map((key) =>
    create(schema.requestOp, {
      request_put: create(schema.putRequest, { key: toBytes(key), lease }),
    }),
  );
  return makeRequest("txn", encodeText(schema.txnRequest, create(schema.txnRequest, { success })));
}

const idsUpTo = (count: number) => Array.from({ length: count }, (_, at) => BigInt(at + 1));

/** A sweep that is interrupted on a slow machine goes on in the next turn, so `pass` needs a fixed clock. */
beforeEach(() => {
  const fixed = vi.spyOn(performance, "now").mockReturnValue(0);
  return () => fixed.mockRestore();
});

test("9.4 keep-alives append no log entry, and keep-alives of one event loop turn share one leadership confirmation", async () => {
  const world = createWorld();
  const { grant, keepAlive, timeToLive, pass, counts } = startLeader(world);
  const ids = idsUpTo(50);
  for (const id of ids) grant(id, 10);
  for (const round of [1, 2, 3]) {
    pass(8);
    expect(await Promise.all(ids.map(keepAlive))).toEqual(ids.map(() => 10));
    expect(counts.rounds).toBe(round);
  }
  pass(3);
  expect(await timeToLive(1n)).toMatchObject({ TTL: 7, grantedTTL: 10 });
  expect(world.log).toHaveLength(50);
  pass(8);
  expect(await timeToLive(1n)).toMatchObject({ TTL: -1 });
});

test("time-to-live rounds down, and a lease in its last second can still be renewed", async () => {
  const world = createWorld();
  const { grant, keepAlive, timeToLive, pass, begin } = startLeader(world);
  grant(7n, 10);
  pass(9);
  world.realMs += 300;
  expect(await timeToLive(7n)).toMatchObject({ TTL: 0, grantedTTL: 10 });
  const command = encodeText(schema.leaseTimeToLiveRequest, { ID: 7n, keys: false });
  const { result } = begin(makeRequest("lease-time-to-live", command))();
  expect(decode(schema.leaseTimeToLiveResponse, encodeLatin1(result)).TTL).toBe(0);
  expect(await keepAlive(7n)).toBe(10);
});

test.each([10, 600])("9.4 a deposed leader does not renew a lease of %i s", async (ttl) => {
  const world = createWorld();
  const { grant, keepAlive, timeToLive, pass } = startLeader(world);
  for (const id of [1n, 2n]) grant(id, ttl);
  await keepAlive(1n);
  pass(2);
  startLeader(world);
  for (const id of [1n, 2n]) await expect(keepAlive(id)).rejects.toThrow("deposed");
  await expect(timeToLive(1n)).rejects.toThrow("deposed");
});

test("renewals of long leases share one log entry, and need another entry after five minutes", async () => {
  const world = createWorld();
  const { grant, keepAlive, pass } = startLeader(world);
  const ids = idsUpTo(300);
  for (const id of ids) grant(id, 120);
  const entries: number[] = [];
  for (let round = 0; round < 6; round += 1) {
    pass(70);
    const before = world.log.length;
    expect(await Promise.all(ids.map(keepAlive))).toEqual(ids.map(() => 120));
    entries.push(world.log.length - before);
  }
  expect(entries).toEqual([2, 0, 0, 0, 0, 2]);
});

test.each([
  ["its revocation is not committed yet", "lease-revoke", 0],
  ["its expiry is not committed yet", "lease-expire", 10],
])("a keep-alive does not renew a lease while %s", async (_, name, seconds) => {
  const world = createWorld();
  const { grant, begin, keepAlive } = startLeader(world);
  grant(7n, 10);
  world.realMs += seconds * 1_000;
  begin(makeRequest(name, encodeText(schema.leaseRevokeRequest, { ID: 7n })));
  expect(await keepAlive(7n)).toBe(0);
});

test("a keep-alive after a lease's TTL has passed goes through the log, because the revocation may have started", async () => {
  const world = createWorld();
  const { grant, keepAlive } = startLeader(world);
  grant(7n, 10);
  world.realMs += 10_000;
  expect(await keepAlive(7n)).toBe(10);
  expect(world.log).toHaveLength(2);
});

test("a keep-alive waits for a grant that is not committed yet", async () => {
  const { begin, keepAlive, counts } = startLeader(createWorld());
  begin(makeRequest("lease-grant", encodeText(schema.leaseGrantRequest, { ID: 7n, TTL: 10 })));
  await keepAlive(7n);
  expect(counts.rounds).toBe(0);
});

test("time-to-live lists a lease's keys only for callers who may read them", async () => {
  const world = { ...createWorld(), rootPassword: "" };
  const { grant, begin, timeToLive } = startLeader(world);
  grant(7n, 10);
  begin(putOn(7n, ["b", "a"]))();
  expect(await timeToLive(7n)).toMatchObject({ keys: ["a", "b"], header: { revision: 2 } });
  for (const caller of [null, "stranger"]) {
    await expect(timeToLive(7n, caller)).rejects.toThrow("command.denied");
  }
  expect(world.log).toHaveLength(2);
  for (const batch of idsUpTo(11))
    begin(
      putOn(
        7n,
        idsUpTo(100).map((at) => `${batch}/${at}`),
      ),
    )();
  expect((await timeToLive(7n)).keys).toHaveLength(1_102);
});

test.each([59, 600])("the work for idle leases of %i s does not depend on their number", (ttl) => {
  const [few, many] = [1, 2_500].map((count) => {
    const world = createWorld();
    const former = startLeader(world);
    for (const id of idsUpTo(count)) former.grant(id, ttl);
    const { pass, counts } = startLeader(world);
    pass(2);
    const before = counts.reads;
    pass(50);
    return counts.reads - before;
  });
  expect(many).toBe(few);
});

test("leases that reach their TTL together all expire, in batches of about a thousand", () => {
  const world = createWorld();
  const { grant, pass } = startLeader(world);
  for (const id of idsUpTo(1_100)) grant(id, 2);
  pass(2);
  const entries = [1, 2, 3].map(() => {
    const before = world.log.length;
    pass(1);
    return world.log.length - before;
  });
  expect(entries).toEqual([1_024, 76, 0]);
});

const step = fc.oneof(fc.integer({ min: 1, max: 55 }), fc.constantFrom("renew", "renew", "change"));

test("9.4 no leader expires a lease before the TTL that a keep-alive returned", async () => {
  const steps = fc.array(step, { maxLength: 40, size: "max" });
  await fc.assert(
    fc.property(fc.constantFrom(59, 60, 400), steps, async (ttl, all) => {
      const world = createWorld();
      let leader = startLeader(world);
      leader.grant(7n, ttl);
      let promisedMs = ttl * 1_000;
      for (const each of all) {
        if (typeof each === "number") leader.pass(each);
        else if (each === "change") leader = startLeader(world);
        else if ((await leader.keepAlive(7n)) === ttl) promisedMs = world.realMs + ttl * 1_000;
        if (world.realMs >= promisedMs) return;
        const { TTL } = await leader.timeToLive(7n);
        expect(world.realMs + TTL * 1_000).toBeGreaterThanOrEqual(promisedMs);
      }
    }),
    { numRuns: 50 },
  );
});
