/** Each fault once, on real processes under load. `dstack-cluster chaos` does the same for longer. */

import { mkdtemp, rm } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { afterAll, beforeAll, describe, expect, test } from "vitest";
import { findBasePort } from "../../scripts/clusterAccess/ports.ts";
import { chaosEnvironment } from "../../scripts/commands/chaos/main.ts";
import { allFaults } from "../../scripts/lab/chaos/faults/all.ts";
import type { Fault } from "../../scripts/lab/chaos/faults/fault.ts";
import { judge } from "../../scripts/lab/chaos/judge/judge.ts";
import { writeReport } from "../../scripts/lab/chaos/report/files.ts";
import { type Run, run } from "../../scripts/lab/chaos/run.ts";
import { drawSchedule } from "../../scripts/lab/chaos/schedule/schedule.ts";
import type { ClusterUnderTest } from "../../scripts/lab/clusterUnderTest.ts";
import { startProcesses } from "../../scripts/lab/processes/start.ts";

const seed = 1;
const tolerableFaults = allFaults.filter(({ isBeyondFaultModel: beyond }) => beyond !== true);
const nodeEnvironment = { ...chaosEnvironment, SNAPSHOT_EVERY: "500" };
const never = new AbortController().signal;

describe.each([
  { nodeCount: 3, faults: tolerableFaults.filter(({ nodesMin }) => nodesMin <= 3) },
  { nodeCount: 5, faults: tolerableFaults.filter(({ nodesMin }) => nodesMin > 3) },
])("$nodeCount nodes", ({ nodeCount, faults }) => {
  let dataDir: string;
  let subject: ClusterUnderTest;
  let failed = true;

  beforeAll(async () => {
    dataDir = await mkdtemp(join(tmpdir(), "dstack-chaos-"));
    const report = () => undefined;
    const options = {
      dataDir,
      nodeCount,
      basePort: await findBasePort(nodeCount),
      nodeEnvironment,
      report,
    };
    subject = await startProcesses(options, never);
  });

  afterAll(async () => {
    await subject?.stop(failed);
    if (!failed) await rm(dataDir, { recursive: true, force: true });
  });

  test("the cluster recovers from each fault, and the clients' history is linearizable", async () => {
    const durationMs = 0;
    const schedule = drawSchedule({ seed, faults, nodeCount, durationMs, each: true });
    const done = await run({
      testCluster: subject,
      schedule,
      seed,
      clientCount: 4,
      pauseMs: 10,
      durationMs,
      onProgress: () => undefined,
      signal: never,
    });
    const judgement = judge(done.evidence);
    const { nodes } = subject;
    writeReport(dataDir, { ...done, judgement, seed, nodes, schedule, notes: [] });
    const { findings, unknown } = judgement;
    expect({ findings, unknown }, `kept in ${dataDir}`).toEqual({ findings: [], unknown: [] });
    expect(listSkippedFaults(done).toSorted()).toEqual(
      listUnsupportedFaults(faults, subject).toSorted(),
    );
    expect(getNames(schedule.map(({ fault }) => fault)).toSorted()).toEqual(
      getNames(faults).toSorted(),
    );
    expect(done.evidence.strikes).toHaveLength(schedule.length);
    failed = false;
  }, 600_000);
});

/** The skipped faults. Only those that this machine cannot cause may be skipped. */
function listSkippedFaults({ evidence }: Run): readonly string[] {
  return evidence.strikes.filter(({ skipped }) => skipped !== null).map(({ name }) => name);
}

function listUnsupportedFaults(
  faults: readonly Fault[],
  { unsupported: lacks }: ClusterUnderTest,
): readonly string[] {
  return getNames(faults.filter(({ needs }) => needs.some((ability) => lacks.has(ability))));
}

function getNames(faults: readonly Fault[]): readonly string[] {
  return faults.map(({ name }) => name);
}
