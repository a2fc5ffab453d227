/**
 * protocol.md, 3.2 and 12.5: a checkpoint in the log names the contract's newest beginning, even if a quorum that stayed
 * normal continued the log of the one before. As signed, it names both.
 */
import { expect, test } from "vitest";
import { nameOfLog } from "../../../../node/src/consensus/state/beginning.ts";
import { hash, noHash } from "../../../../node/src/consensus/state/ids.ts";
import { a, a2, b, b2, c } from "../boots.ts";
import {
  emptyDisk,
  findEffects,
  makeRoster,
  makeView,
  propose,
  sha256,
  withColdStart,
} from "../support.ts";
import { createServingCluster } from "./cluster.ts";
import { runWithContract } from "./fakeContract.ts";

test("3.2 members sign checkpoints again after a cold start that was never completed", () => {
  const cluster = createServingCluster([a, b, c]);
  // B restarts. A second copy of the leader reaches only B. It requests a cold start from the contract, and crashes.
  cluster.cut(a);
  cluster.start(b2, cluster.crash(b));
  cluster.start(a2, emptyDisk);
  cluster.pass(2_500);
  expect(findEffects(cluster.effects(a2), "cold-start")).not.toEqual([]);
  cluster.crash(a2);
  cluster.mend(a);
  let view = withColdStart(makeView(makeRoster([a, b, c]), 1, a), [a2, b2, c], 2);
  cluster.show(view);

  const liveBoots = [a, b2, c];
  const leader = () =>
    liveBoots.find((one) => {
      const { leadership } = cluster.replica(one);
      return leadership?.stage === "active" && leadership.mandate === view.mandate;
    });
  for (let round = 0; round < 200 && leader() === undefined; round += 1) {
    view = runWithContract(cluster, view, 500, () => liveBoots);
  }
  // From here on also do the runner's part: hash the state at every mark.
  const pass = (ms: number) => {
    for (let passedMs = 0; passedMs < ms; passedMs += 100) {
      cluster.pass(100);
      for (const one of liveBoots) {
        const { log, commitIndex } = cluster.replica(one);
        const mark = log.sharedEntries.findLast(
          ({ body, index }) => body.kind === "mark" && index <= commitIndex,
        );
        if (mark === undefined) continue;
        const { index } = mark;
        cluster.take(one, { kind: "state-hashed", index, stateHash: hash("5a".repeat(32)) });
      }
    }
  };
  pass(3_000);
  expect(liveBoots.map((one) => cluster.replica(one).status)).toEqual([
    "normal",
    "normal",
    "normal",
  ]);
  cluster.take(leader() ?? a, propose(1));
  pass(15_000);
  const log = cluster.replica(c).log.sharedEntries;
  expect(log.some(({ body }) => body.kind === "checkpoint")).toBe(true);
  const [genesis = noHash, newest = noHash] = view.beginnings;
  const name = nameOfLog(newest, genesis, sha256);
  for (const one of liveBoots) {
    const signed = findEffects(cluster.effects(one), "sign-checkpoint").map(
      ({ checkpoint }) => checkpoint,
    );
    expect(signed.map(({ beginning }) => beginning)).toContain(name);
  }
});
