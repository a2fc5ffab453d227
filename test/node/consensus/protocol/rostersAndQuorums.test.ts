/** protocol.md, section 2. */

import { expect, test } from "vitest";
import { hash } from "../../../../node/src/consensus/state/ids.ts";
import { asCandidate } from "../../../../node/src/consensus/state/replica.ts";
import { createRoster, type Member } from "../../../../node/src/consensus/state/roster.ts";
import { step } from "../../../../node/src/consensus/step.ts";
import { a, b, c, d } from "../boots.ts";
import {
  findEffects,
  findMessages,
  hashGenesis,
  makeAck,
  makeBoot,
  makeRoster,
  makeView,
  makeVote,
  propose,
  receive,
  registered,
  sha256,
  stepAll,
  tick,
} from "../support.ts";
import { createCluster, createServingCluster } from "./cluster.ts";

const four = makeRoster([a, b, c, d]);
const view = makeView(four, 1, a);

const memberAt = (slot: number, { member: id, bootKey } = makeBoot(slot)): Member => ({
  slot,
  id,
  bootKey,
});

test("2.1 the roster's hash covers slot, wallet and boot key of each member in slot order", () => {
  const of = (...members: readonly Member[]) => createRoster(members, sha256).hash;
  const plain = of(memberAt(0), memberAt(1));
  expect(of(memberAt(1), memberAt(0))).toBe(plain);
  const { id, bootKey } = memberAt(2);
  const others = [{ slot: 5 }, { id }, { bootKey }].map((change) =>
    of(memberAt(0), { ...memberAt(1), ...change }),
  );
  expect(new Set([plain, of(memberAt(0)), ...others]).size).toBe(5);
});

test("2.1 a member's other fields stay out of the roster and its hash", () => {
  const known = { ...memberAt(0), endpoint: "https://a.example" };
  const roster = createRoster([known], sha256);
  expect(roster).toEqual(createRoster([memberAt(0)], sha256));
});

test("2.2 a cluster of four needs three promises, not two", () => {
  const cluster = createCluster([a, b, c, d]);
  cluster.cut(c, d);
  cluster.show(view);
  cluster.deliver();
  expect(cluster.replica(a).leadership).toMatchObject({ stage: "gathering" });
  expect(asCandidate(cluster.replica(a))?.promises.size).toBe(1);
  cluster.mend(c);
  cluster.pass(100);
  expect(cluster.replica(a).leadership?.stage).toBe("active");
});

test("2.2 a cluster of four needs three copies of an entry, not two", () => {
  const cluster = createServingCluster([a, b, c, d]);
  cluster.cut(c, d);
  cluster.take(a, propose(1));
  cluster.pass(100);
  expect(cluster.replica(b).log.last.index).toBe(2);
  expect(cluster.replica(a).commitIndex).toBe(1);
  cluster.mend(c);
  cluster.pass(200);
  expect(cluster.replica(a).commitIndex).toBe(2);
});

test("2.2 a cluster of four needs three votes, not two", () => {
  const member = registered(b, view, [a, c, d]);
  const deadline = 1_700_000_060;
  const suspecting = stepAll(member, [tick(2_001), receive(c, makeVote(1, c, deadline))]);
  const own = step(suspecting.replica, { kind: "vote-signed", vote: makeVote(1, c, deadline) });
  expect(own.replica.suspicion.votes.size).toBe(2);
  expect(findEffects(own.effects, "submit-no-confidence")).toEqual([]);
  const third = step(own.replica, receive(d, makeVote(1, c, deadline)));
  const [submitted] = findEffects(third.effects, "submit-no-confidence");
  expect(submitted?.signatures.map(({ member: id }) => id)).toEqual([b, c, d].map((m) => m.member));
});

test("2.2 a cluster of four needs three signatures for a certificate, not two", () => {
  const checkpoint = {
    beginning: hashGenesis(four),
    index: 1,
    logRoot: hash("ab".repeat(32)),
    stateHash: hash("cd".repeat(32)),
  };
  const signed = (signature: string) =>
    ({ kind: "checkpoint-signature", wanting: false, checkpoint, signature }) as const;
  const member = registered(a, view, [b, c, d]);
  const two = stepAll(member, [receive(b, signed("0x0b")), receive(c, signed("0x0c"))]).replica;
  expect(two.certification.certificate).toBeNull();
  const three = step(two, receive(d, signed("0x0d"))).replica;
  expect(three.certification.certificate?.signatures).toHaveLength(3);
});

test("2.3 an ack counts only for the boot whose connection it came on, not for other boots of the same member", () => {
  const cluster = createServingCluster([a, b, c]);
  const impostor = makeBoot(1, 2);
  cluster.take(a, { kind: "connected", boot: impostor }, propose(1));
  const ack = makeAck(1, cluster.replica(a).log.last);
  cluster.take(a, receive(impostor, ack));
  expect(cluster.replica(a).commitIndex).toBe(1);
  cluster.take(a, receive(b, ack));
  expect(cluster.replica(a).commitIndex).toBe(2);
});

test("2.3 a restarted node is a new boot of the same member", () => {
  const cluster = createServingCluster([a, b, c]);
  const again = makeBoot(1, 2);
  cluster.start(again, cluster.crash(b));
  cluster.deliver();
  const [request] = findMessages(cluster.effects(again), "rejoin-request", a);
  expect(request).toEqual({ kind: "rejoin-request", term: 1 });
  const logged = cluster.replica(a).log.sharedEntries.map(({ body }) => body);
  expect(logged).toContainEqual({ kind: "rejoin", ...again });
});
