import { expect, test } from "vitest";
import type { Input } from "../../../node/src/consensus/input.ts";
import type { Append } from "../../../node/src/consensus/message.ts";
import { type Boot, noHash } from "../../../node/src/consensus/state/ids.ts";
import { createMachineGuard } from "../../../node/src/runtime/machineGuard.ts";
import { recordingLog } from "../../support/recorders.ts";
import { a, b, c, d, e } from "../consensus/boots.ts";
import { createServingCluster } from "../consensus/protocol/cluster.ts";
import {
  findEffects,
  findMessages,
  makeAck,
  propose,
  receive,
  tick,
} from "../consensus/support.ts";

/** A leads, behind the guard. @param machines one letter for each member's machine */
function startLeader(machines: string) {
  const boots = [a, b, c, d, e].slice(0, machines.length);
  const cluster = createServingCluster(boots);
  const guard = createMachineGuard({
    findDevice: (key) => machines[boots.findIndex(({ bootKey }) => bootKey === key)] ?? null,
    log: recordingLog().log,
  });
  const inboxes = new Map<Boot, Append[]>(boots.map((boot) => [boot, []]));
  const replica = () => cluster.replica(a);
  let nowMs = 0;

  function take(input: Input): void {
    const effects = [
      ...cluster.take(a, guard.filter(input, replica())),
      ...cluster.take(a, ...guard.release(replica())),
    ];
    for (const [boot, inbox] of inboxes) inbox.push(...findMessages(effects, "append", boot));
  }

  /** These followers handle what the leader has sent them so far. */
  function respond(...followers: readonly Boot[]): void {
    for (const follower of followers) {
      const appends = inboxes.get(follower)?.splice(0) ?? [];
      const effects = cluster.take(follower, ...appends.map((append) => receive(a, append)));
      for (const ack of findMessages(effects, "ack")) take(receive(follower, ack));
    }
  }

  take(tick(nowMs));
  return {
    cluster,
    guard,
    take,
    respond,
    countUncommitted: () => replica().log.last.index - replica().commitIndex,
    write(...responding: readonly Boot[]): void {
      take(propose(1));
      respond(...responding);
    },
    pass(ms: number, ...responding: readonly Boot[]): void {
      for (const endMs = nowMs + ms; nowMs < endMs;) {
        nowMs += 100;
        take(tick(nowMs));
        respond(...responding);
      }
    },
  };
}

test("a write on the fuller machine is committed only once a lagging member on another has it", () => {
  const leader = startLeader("xxy");
  for (let count = 0; count < 3; count += 1) {
    leader.write(b);
    leader.pass(900, b);
    expect(leader.countUncommitted()).toBe(1);
    leader.respond(c);
    expect(leader.countUncommitted()).toBe(0);
  }
  expect(leader.guard.isAlone()).toBe(false);
});

test("with five members, one member on another machine is enough", () => {
  const leader = startLeader("xxxyz");
  leader.write(b, c);
  expect(leader.countUncommitted()).toBe(1);
  leader.respond(e);
  expect(leader.countUncommitted()).toBe(0);
});

test("a neighbour confirms reads while its ack is held", () => {
  const leader = startLeader("xxy");
  leader.write(b);
  leader.take({ kind: "read", tickets: [7] });
  leader.respond(b);
  expect(findEffects(leader.cluster.effects(a), "read-ready")).toMatchObject([{ tickets: [7] }]);
  expect(leader.countUncommitted()).toBe(1);
});

test("a member that hangs delays writes once, and counts again when it has caught up", () => {
  const leader = startLeader("xxy");
  leader.write(b);
  leader.pass(1_000, b);
  expect(leader.countUncommitted()).toBe(0);
  for (let count = 0; count < 30; count += 1) {
    leader.pass(100, b);
    leader.write(b);
    expect([leader.countUncommitted(), leader.guard.isAlone()]).toEqual([0, true]);
  }
  leader.respond(c);
  expect(leader.guard.isAlone()).toBe(false);
  leader.write(b);
  expect(leader.countUncommitted()).toBe(1);
});

test("writes stop waiting for a member that has disconnected", () => {
  const leader = startLeader("xxy");
  leader.write(b);
  leader.take({ kind: "disconnected", boot: c });
  leader.pass(100);
  expect([leader.countUncommitted(), leader.guard.isAlone()]).toEqual([0, true]);
});

test("an ack of another log is not replaced by a valid one", () => {
  const leader = startLeader("xxy");
  leader.write();
  const replica = leader.cluster.replica(a);
  const input = receive(b, makeAck(1, replica.log.last, { matchHash: noHash }));
  expect(leader.guard.filter(input, replica)).toBe(input);
});

test.for([
  { machines: "xyz", quorum: [b] },
  { machines: "xxx", quorum: [b] },
  { machines: "xyy", quorum: [b] },
  { machines: "xxyyz", quorum: [b, c] },
])("on the machines $machines, any quorum commits at once", ({ machines, quorum }) => {
  const leader = startLeader(machines);
  leader.write(...quorum);
  expect(leader.countUncommitted()).toBe(0);
  leader.pass(2_000, ...quorum);
  expect(leader.guard.isAlone()).toBe(false);
});
