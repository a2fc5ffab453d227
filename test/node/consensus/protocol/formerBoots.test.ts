/**
 * protocol.md, 3.8 and 4.12: an uncommitted cold term-start may replace a member's boot by a former one, which
 * does not know what its successor promised or acknowledged. The former boot's promise does not count, whether or not it has received that
 * entry.
 *
 * Two of the five members (D and E) have malicious hosts, which keep former processes running beside the new ones.
 */
import { expect, test } from "vitest";
import type { ContractView } from "../../../../node/src/consensus/state/contractView.ts";
import { type Boot, mandate } from "../../../../node/src/consensus/state/ids.ts";
import { a, a2, b, b2, c, d, d2, e, e2 } from "../boots.ts";
import { findEffects, propose, withColdStart } from "../support.ts";
import { type Cluster, createServingCluster, exchangePromises } from "./cluster.ts";
import { runUntilServing } from "./fakeContract.ts";

const ledBy = (view: ContractView, number: number, leader: Boot): ContractView => ({
  ...view,
  mandate: mandate(number),
  leader: leader.member,
});

const hasCommand = (cluster: Cluster, one: Boot, byte: number): boolean =>
  cluster
    .replica(one)
    .log.sharedEntries.slice(
      0,
      cluster.replica(one).log.last.index - cluster.replica(one).log.before.index,
    )
    .some(({ body }) => body.kind === "command" && body.payload[0] === byte);

/** C leads the `second` mandate, and has asked for a cold start that names the former boots of D and E. */
function requestColdStartWithOldBoots() {
  const cluster = createServingCluster([a, b, c, d, e]);
  const genesis = cluster.replica(a).view as ContractView;
  // The hosts of D and E keep the old processes running, and start new ones, which rejoin.
  cluster.cut(d, e);
  for (const one of [d2, e2]) cluster.start(one);
  cluster.pass(1_000);
  for (const one of [d2, e2]) expect(cluster.replica(one).status).toBe("normal");

  // They bring back the old processes, just as A restarts. C finds too few normal boots.
  cluster.cut(d2, e2);
  cluster.start(a2, cluster.crash(a));
  cluster.mend(d, e);
  cluster.forget();
  const second = ledBy(genesis, 2, c);
  cluster.show(second);
  cluster.pass(5_000);
  const [request] = findEffects(cluster.effects(c), "cold-start");
  expect(request?.bootKeys).toEqual([a2, b, c, d, e].map(({ bootKey }) => bootKey));
  return { cluster, second };
}

test("3.8 an uncommitted cold-start entry that only its leader and replaced boots have does not make those boots valid again", () => {
  const { cluster, second } = requestColdStartWithOldBoots();

  cluster.cut(a2, b);
  const cold = withColdStart(second, [a2, b, c, d, e], 3);
  cluster.show(cold);
  exchangePromises(cluster, c, a2, b);
  cluster.deliver();
  expect(cluster.replica(c).leadership?.stage).toBe("starting");
  expect(cluster.replica(d).log.last).toEqual(cluster.replica(c).log.last);

  // The cold start has no result, so boots that were normal before may continue.
  cluster.cut(c, d, e);
  cluster.mend(b, d2, e2);
  cluster.show(ledBy(cold, 4, b));
  cluster.pass(1_000);
  expect(cluster.replica(b).leadership?.stage).toBe("active");
  cluster.take(b, propose(7));
  cluster.deliver();
  const { commitIndex, log } = cluster.replica(b);
  expect(commitIndex).toBe(log.last.index);

  cluster.cut(b, d2, e2);
  cluster.mend(c, d, e);
  cluster.show(ledBy(cold, 5, c));
  cluster.pass(1_000);
  expect(cluster.replica(c).leadership?.stage).not.toBe("active");
});

test("4.12 the promise of a replaced boot does not count while the entry that makes it valid again is uncommitted", () => {
  const { cluster, second } = requestColdStartWithOldBoots();

  // All promise. The cold term-start reaches nobody, and C is cut off.
  const cold = withColdStart(second, [a2, b, c, d, e], 3);
  cluster.cut(a2, b, d, e);
  cluster.show(cold);
  exchangePromises(cluster, c, a2, b, d, e);
  cluster.deliver();
  expect(cluster.replica(c).leadership?.stage).toBe("starting");

  // B continues with the valid boots of D and E, and responds to a client.
  cluster.cut(c);
  cluster.mend(b, d2, e2);
  const fourth = ledBy(cold, 4, b);
  cluster.show(fourth);
  cluster.pass(1_000);
  expect(cluster.replica(b).leadership?.stage).toBe("active");
  cluster.take(b, propose(7));
  cluster.deliver();
  const { commitIndex, log } = cluster.replica(b);
  expect(commitIndex).toBe(log.last.index);
  expect(hasCommand(cluster, b, 7)).toBe(true);

  // B restarts. C leads next, and again reaches the former boots of D and E.
  cluster.cut(d2, e2);
  cluster.start(b2, cluster.crash(b));
  const fifth = ledBy(fourth, 5, c);
  cluster.show(fifth);
  cluster.mend(c, b2);
  cluster.pass(300);
  for (let round = 0; round < 3; round += 1) {
    if (cluster.replica(c).leadership?.stage === "gathering") exchangePromises(cluster, c, d, e);
    cluster.pass(300);
  }

  // From here on there are no faults: each member has one process, and all can reach one another.
  cluster.crash(d2);
  cluster.crash(e2);
  cluster.mend(a2, b2, c, d, e);
  const leader =
    runUntilServing(cluster, fifth, [a2, b2, c, d, e], 120_000) ??
    expect.fail("expected the cluster to serve again");
  expect(hasCommand(cluster, leader, 7)).toBe(true);
});
