import { expect, test } from "vitest";
import type { Replica } from "../../../../node/src/consensus/state/replica.ts";
import { findServingLeader } from "../../../../node/src/runtime/calls/currentLeader.ts";
import { createStrandedLog } from "../../../../node/src/runtime/report/strandedLog.ts";
import { recordingLog } from "../../../support/recorders.ts";
import { a, a2, b, b2, c, c2 } from "../../consensus/boots.ts";
import { createCluster, createServingCluster } from "../../consensus/protocol/cluster.ts";
import { cold, coldBeginning, log, makeAnchor } from "../../consensus/protocol/forkedLogs.ts";
import { emptyDisk } from "../../consensus/support.ts";

const healthy = createServingCluster([a, b, c]).replica(a);
const stranger = { ...healthy, membership: { ...healthy.membership, beginning: coldBeginning } };

/** Sweeps once every five seconds. Only the healthy replica has a leader. @returns the warnings */
function sweepAll(replicas: readonly Replica[], isAbandoned = false) {
  const { log, lines } = recordingLog();
  let current = healthy;
  const { sweep } = createStrandedLog(log, () => current, { isAbandoned: () => isAbandoned });
  for (const [index, replica] of replicas.entries()) {
    current = { ...replica, nowMs: index * 5_000 };
    sweep(replica === healthy ? findServingLeader(healthy) : null);
  }
  return lines.filter(({ level }) => level === "warn").map(({ sentence }) => sentence);
}

test("a log that the contract does not know is reported once, although elections hide that at times", () => {
  expect(sweepAll([stranger, { ...healthy }, stranger, stranger, stranger])).toEqual([
    expect.stringMatching(/^this node waits for an operator: .* erase this node's data/),
  ]);
});

test("a node whose RPC endpoint catches up is not told to erase its data", () => {
  expect(sweepAll([stranger, stranger, healthy, stranger, healthy])).toEqual([]);
});

test("a log that another one has overtaken is reported", () => {
  const cluster = createCluster([]);
  for (const one of [a2, b2, c2]) cluster.start(one, { ...emptyDisk, entries: log });
  cluster.show({ ...cold, anchor: makeAnchor(coldBeginning) });
  const forked = { ...cluster.replica(b2), commitIndex: makeAnchor(coldBeginning).index };
  expect(sweepAll([forked, forked, forked])).toEqual([expect.stringContaining("of another log")]);
});

test("a member that a recovery has ended is told to export its data, and not to erase it", () => {
  expect(sweepAll([stranger, stranger, stranger], true)).toEqual([
    expect.stringContaining("backup --last-signed"),
  ]);
});
