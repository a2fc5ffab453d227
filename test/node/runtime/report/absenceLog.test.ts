import { expect, test } from "vitest";
import type { Setup } from "../../../../node/src/consensus/state/replica.ts";
import { createAbsenceLog } from "../../../../node/src/runtime/report/absenceLog.ts";
import { recordingLog } from "../../../support/recorders.ts";
import { a, b, b2, c } from "../../consensus/boots.ts";
import { createServingCluster } from "../../consensus/protocol/cluster.ts";

function watchLeader(changes: Partial<Setup> = {}) {
  const cluster = createServingCluster([a, b, c], changes);
  const { log, lines } = recordingLog();
  const names = { forWallet: (id: string) => (id === c.member ? "node3" : id) };
  const { sweep } = createAbsenceLog({ log, names }, () => cluster.replica(a));
  function run(seconds: number): void {
    for (let second = 0; second < seconds; second += 1) {
      cluster.pass(1_000);
      sweep(null);
    }
  }
  return { cluster, lines, run };
}

test("a suspension and its end are logged once each", () => {
  const { cluster, lines, run } = watchLeader({ suspendAfterMs: 2_000 });
  cluster.cut(c);
  run(5);
  cluster.mend(c);
  run(3);
  expect(lines).toMatchObject([
    { level: "warn", sentence: expect.stringContaining("node3 is suspended") },
    { level: "info", sentence: "node3 is no longer suspended" },
  ]);
});

test("a cold start that keeps waiting for a member is logged once", () => {
  const { cluster, lines, run } = watchLeader();
  cluster.crash(c);
  cluster.start(b2, cluster.crash(b));
  run(10);
  expect(lines).toEqual([]);
  run(15);
  expect(lines).toMatchObject([
    { level: "warn", sentence: expect.stringContaining("cannot resume without node3") },
  ]);
});
