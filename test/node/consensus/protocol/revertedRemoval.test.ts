/**
 * protocol.md, 3.3: a member that is listed again before its removal is settled keeps its valid boot. The chain removes
 * D, then E instead, and then reverts that as well. D and E have malicious hosts, which keep former boots running.
 */
import { expect, test } from "vitest";
import type { ContractView } from "../../../../node/src/consensus/state/contractView.ts";
import type { Boot } from "../../../../node/src/consensus/state/ids.ts";
import { createRoster } from "../../../../node/src/consensus/state/roster.ts";
import { a, b, c, d, d2, e, e2 } from "../boots.ts";
import { makeRoster, makeView, propose, sha256 } from "../support.ts";
import { createServingCluster, exchangePromises } from "./cluster.ts";

const genesis = makeRoster([a, b, c, d, e]);

test("3.3 removals that the chain reverts do not make a replaced boot valid again", () => {
  const cluster = createServingCluster([a, b, c, d, e]);
  // The hosts of D and E keep the old processes running, and start new ones, which rejoin.
  cluster.cut(d, e);
  for (const one of [d2, e2]) cluster.start(one);
  cluster.pass(1_000);
  for (const one of [d2, e2]) expect(cluster.replica(one).status).toBe("normal");

  // A asks for promises under each roster that the chain shows. Its term-starts reach nobody.
  cluster.cut(a, b, c, d2, e2);
  const without = (gone: Boot) => {
    const members = genesis.members.filter(({ id }) => id !== gone.member);
    return createRoster(members, sha256);
  };
  const views: readonly ContractView[] = [
    makeView(without(d), 2, a, genesis),
    makeView(without(e), 2, a, genesis),
    makeView(genesis, 2, a, genesis),
  ];
  for (const view of views) {
    cluster.show(view);
    exchangePromises(cluster, a, b, c);
    cluster.deliver();
    expect(cluster.replica(a).leadership?.stage).toBe("starting");
  }

  // A is cut off. C leads next, and responds to a client.
  cluster.mend(c, d2, e2);
  cluster.show(makeView(genesis, 3, c, genesis));
  cluster.pass(1_000);
  expect(cluster.replica(c).leadership?.stage).toBe("active");
  cluster.take(c, propose(7));
  cluster.deliver();
  const { commitIndex, log } = cluster.replica(c);
  expect(commitIndex).toBe(log.last.index);

  // C is cut off, and A leads again. It reaches the former boots of D and E.
  cluster.cut(c, d2, e2);
  cluster.mend(a, b, d, e);
  cluster.show(makeView(genesis, 4, a, genesis));
  cluster.pass(1_000);
  expect(cluster.replica(a).leadership?.stage).not.toBe("active");
  const at = commitIndex;
  const held = (one: Boot) =>
    cluster.replica(one).commitIndex >= at
      ? cluster.replica(one).log.sharedEntries[at - 1]?.hash
      : null;
  expect([null, held(c)]).toContain(held(a));
});
