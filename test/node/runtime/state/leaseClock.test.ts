import { expect, test } from "vitest";
import {
  bootKey,
  type Mandate,
  type MemberId,
  term,
} from "../../../../node/src/consensus/state/ids.ts";
import type { ServingLeader } from "../../../../node/src/runtime/calls/currentLeader.ts";
import { createLeaseClock } from "../../../../node/src/runtime/state/leaseClock.ts";
import { create } from "../../../../node/src/stateMachine/etcd/message.ts";
import { createLookup } from "../../../../node/src/stateMachine/etcd/rights.ts";
import {
  leaseGrantRequest,
  leaseKeepAliveRequest,
  leaseKeepAliveResponse,
  leaseRevokeRequest,
} from "../../../../node/src/stateMachine/etcd/schema.ts";
import { decode, encode } from "../../../../node/src/stateMachine/etcd/wire.ts";
import { encodeRequest } from "../../../../node/src/stateMachine/request.ts";
import {
  createCurrentMachine,
  requirePayload,
  storeOptions,
} from "../../../support/storeCommands.ts";

const ID = 7n;
const TTL = 10;

function leadingIn(inTerm: number): ServingLeader {
  const boot = { member: "0x1" as MemberId, bootKey: bootKey("1".repeat(64)) };
  return { ...boot, term: term(inTerm), mandate: inTerm as Mandate, isSelf: true };
}

/** A leader whose store has one lease, of 10 s. The clock's proposals wait until `carryOutAsked`. */
function leader() {
  let seconds = 0;
  let cutoffSeconds = Number.POSITIVE_INFINITY;
  let index = 0;
  const proposals: Uint8Array[] = [];
  const clock = createLeaseClock({
    replicated: () => ({
      read: (read) =>
        read(machine.store(), machine.committed(), createLookup(machine.store(), 1e9)),
    }),
    isTermApplied: () => true,
    nowMs: () => seconds * 1_000,
    cutoffMs: () => Math.min(seconds, cutoffSeconds) * 1_000,
    propose: (request) => void proposals.push(request),
  });
  const machine = createCurrentMachine({ ...storeOptions, leaseTimes: clock });
  const execute = (request: Uint8Array) => {
    index += 1;
    const position = { index, term: term(1), timeMs: 0 };
    return machine.apply({
      ...position,
      payload: requirePayload(machine.propose(request, position)),
    });
  };
  const sendCommand = (service: string, command: Uint8Array) =>
    execute(
      encodeRequest({
        caller: null,
        service,
        idempotencyKey: null,
        command: Buffer.from(command).toString("latin1"),
      }),
    );
  const keepAlive = () => {
    const request = create(leaseKeepAliveRequest, { ID });
    const outcome = sendCommand("etcd/lease-keep-alive", encode(leaseKeepAliveRequest, request));
    if (outcome?.kind !== "applied") return expect.fail("expected an answer");
    return decode(leaseKeepAliveResponse, Buffer.from(outcome.result, "latin1")).TTL;
  };
  const grant = (TTL: number) =>
    sendCommand("etcd/lease-grant", encode(leaseGrantRequest, { ID, TTL }));
  grant(TTL);
  clock.sweep(leadingIn(1));
  return {
    clock,
    grant,
    revoke: () => sendCommand("etcd/lease-revoke", encode(leaseRevokeRequest, { ID })),
    keepAlive,
    asked: () => proposals.length,
    pass(more: number) {
      seconds += more;
    },
    holdCutoffAt(heldSeconds: number) {
      cutoffSeconds = heldSeconds;
    },
    carryOutAsked: () => proposals.splice(0).forEach(execute),
  };
}

test("a lease expires once its TTL has passed, and not before", () => {
  const { clock, keepAlive, asked, pass, carryOutAsked } = leader();
  pass(9);
  expect(keepAlive()).toBe(TTL);
  pass(9);
  clock.sweep(leadingIn(1));
  expect(asked()).toBe(0);
  pass(1);
  clock.sweep(leadingIn(1));
  expect(asked()).toBe(1);
  carryOutAsked();
  expect(keepAlive()).toBe(0);
});

test("a lease survives if it is renewed before its revocation is executed", () => {
  const { clock, keepAlive, pass, carryOutAsked } = leader();
  pass(10);
  clock.sweep(leadingIn(1));
  expect(keepAlive()).toBe(TTL);
  carryOutAsked();
  expect(keepAlive()).toBe(TTL);
});

test("a lease that has ended after the cutoff is not expired, and can still be renewed", () => {
  const { clock, keepAlive, asked, pass, holdCutoffAt } = leader();
  holdCutoffAt(9);
  pass(12);
  clock.sweep(leadingIn(1));
  expect(asked()).toBe(0);
  expect(keepAlive()).toBe(TTL);
});

test("a lost revocation is proposed again", () => {
  const { clock, asked, pass } = leader();
  pass(10);
  for (const _ of [1, 2]) clock.sweep(leadingIn(1));
  expect(asked()).toBe(1);
  pass(2);
  clock.sweep(leadingIn(1));
  expect(asked()).toBe(2);
});

test("a short lease gets its full TTL again in each new term", () => {
  const { clock, asked, pass } = leader();
  pass(9);
  clock.sweep(leadingIn(3));
  pass(9);
  clock.sweep(leadingIn(3));
  expect(asked()).toBe(0);
  pass(1);
  clock.sweep(leadingIn(3));
  expect(asked()).toBe(1);
});

test("a lease that is granted again under the same id gets a new TTL", () => {
  const { clock, grant, revoke, keepAlive, pass, carryOutAsked } = leader();
  revoke();
  grant(600);
  pass(TTL);
  clock.sweep(leadingIn(1));
  carryOutAsked();
  expect(keepAlive()).toBe(600);
});
