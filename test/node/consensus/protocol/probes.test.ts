/** protocol.md, 5.7: what a leader sends while it looks for the place where a follower's log matches. */
import { expect, test } from "vitest";
import { term } from "../../../../node/src/consensus/state/ids.ts";
import { a, b, c } from "../boots.ts";
import { findMessages, propose, receive } from "../support.ts";
import { createServingCluster } from "./cluster.ts";

const reject = receive(c, { kind: "reject", term: term(1), status: "normal", hint: 1, round: 0 });

function loseEntries() {
  const cluster = createServingCluster([a, b, c], { batchesInFlightMax: 1 });
  cluster.cut(c);
  cluster.take(a, propose(1, 2));
  cluster.deliver();
  return cluster;
}

test("5.7 repeated rejects and rounds of reads do not send a probe's entries again", () => {
  const cluster = loseEntries();
  const effects = [reject, reject, { kind: "read", tickets: [1] } as const, reject].flatMap(
    (input) => cluster.take(a, input),
  );
  const appends = findMessages(effects, "append", c);
  expect(appends.map(({ entries }) => entries.length)).toEqual([2, 0]);
});

test("5.7 a follower catches up although the probe with its entries is lost", () => {
  const cluster = loseEntries();
  cluster.take(a, reject);
  cluster.deliver();
  cluster.mend(c);
  cluster.pass(300);
  expect(cluster.replica(c).commitIndex).toBe(3);
});
