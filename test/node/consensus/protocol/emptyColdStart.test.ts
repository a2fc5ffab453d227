/**
 * protocol.md, 11.4 and 4.15: members with empty logs do not know that a cold start needs the members that have left.
 */
import { expect, test } from "vitest";
import type { ContractView } from "../../../../node/src/consensus/state/contractView.ts";
import { type Boot, mandate, term } from "../../../../node/src/consensus/state/ids.ts";
import { a, a2, b, c, c2 } from "../boots.ts";
import { emptyDisk, findEffects, makeRoster, makeView, propose } from "../support.ts";
import { createCluster } from "./cluster.ts";

const genesis = makeView(makeRoster([a, b, c]), 1, a);

test("11.4 no member is removed until the remaining members have the committed entries", () => {
  const cluster = createCluster([a, b, c]);
  cluster.cut(c);
  cluster.show({ ...genesis, departing: [b.member] });
  cluster.deliver();
  cluster.take(a, propose(42));
  cluster.deliver();
  expect(cluster.replica(a).commitIndex).toBeGreaterThan(1);
  cluster.forget();

  // C responds that it lacks everything, and the entries that it is sent are lost.
  const last = cluster.replica(a).log.last;
  const reject = { kind: "reject", term: term(1), status: "normal", hint: 0, round: 0 } as const;
  cluster.take(a, { kind: "received", from: c, message: reject });
  cluster.pass(500);
  expect(cluster.replica(c).log.last.index).toBe(0);
  expect(last.index).toBeGreaterThan(1);
  expect(findEffects(cluster.effects(a), "remove")).toEqual([]);
});

test("10.5 a cold start after a removal does not begin with an empty log", () => {
  const without = (number: number, cold: number, ...boots: readonly Boot[]): ContractView => ({
    ...makeView(makeRoster(boots), number, a),
    genesisSize: 3,
    coldMandate: mandate(cold),
  });
  const cluster = createCluster([a, b, c]);
  cluster.cut(c);
  cluster.show(genesis);
  cluster.deliver();
  cluster.take(a, propose(42));
  cluster.deliver();
  expect(cluster.replica(a).commitIndex).toBeGreaterThan(1);

  // B is removed. A and C crash before C has received any entry, and A's host loses the disk.
  cluster.cut(b);
  cluster.crash(a);
  const diskOfC = cluster.crash(c);
  expect(diskOfC.entries).toEqual([]);
  cluster.mend(c);
  cluster.show(without(2, 0, a, c), b);
  cluster.start(a2, emptyDisk);
  cluster.start(c2, diskOfC);
  cluster.pass(3_000);
  expect(findEffects(cluster.effects(a2), "cold-start").at(-1)).toMatchObject({ mandate: 2 });
  cluster.show(without(3, 3, a2, c2));
  cluster.pass(1_000);

  // Only B holds what A and B committed, and nobody has asked B.
  expect(cluster.replica(a2).leadership?.stage).not.toBe("active");
});
