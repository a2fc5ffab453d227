/** Each fault once, on real processes under load. `dstack-cluster chaos` does the same for longer. */

import { mkdtemp, rm } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { afterAll, beforeAll, describe, expect, test } from "vitest";
import { findBasePort } from "../../scripts/clusterAccess/ports.ts";
import { allFaults } from "../../scripts/lab/chaos/faults/all.ts";
import { slowBlocks } from "../../scripts/lab/chaos/faults/chain.ts";
import {
  always,
  type Fault,
  type FaultContext,
  nodeNumbers,
} from "../../scripts/lab/chaos/faults/fault.ts";
import { judge } from "../../scripts/lab/chaos/judge/judge.ts";
import { faultsThatAllowWrites } from "../../scripts/lab/chaos/judge/serviceChecks.ts";
import { chaosEnvironment } from "../../scripts/lab/chaos/main.ts";
import { writeReport } from "../../scripts/lab/chaos/report/files.ts";
import { type Run, run } from "../../scripts/lab/chaos/run.ts";
import { drawSchedule, type PlannedFault } from "../../scripts/lab/chaos/schedule/schedule.ts";
import type { ClusterUnderTest } from "../../scripts/lab/clusterUnderTest.ts";
import { startProcesses } from "../../scripts/lab/processes/start.ts";
import { blockTimeSecondsMax } from "../../scripts/lib/arguments.ts";
import { pollUntil } from "../../scripts/lib/wait.ts";
import { patienceMs } from "../support/patience.ts";

const seed = 1;
/** A leader that waited for the next block would pass `blocks-12s` in the end. Here that block does not come. */
const noBlocks = slowBlocks(blockTimeSecondsMax, { holdMs: [0, 0], writesContinue: always });
const tolerableFaults = [...allFaults, noBlocks].filter((fault) => !fault.isBeyondFaultModel);
/** This check limits the seconds between two writes, which a busy machine decides. `holdUntilWrite` takes its place. */
const timedCheck = "writes go on where promised";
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
    const writtenDuring: string[] = [];
    const done = await run({
      testCluster: subject,
      schedule: schedule.map((planned) => holdUntilWrite(planned, writtenDuring)),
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
    const findings = judgement.findings.filter(({ check }) => check !== timedCheck);
    const unknown = judgement.unknown.filter(({ check }) => check !== timedCheck);
    expect({ findings, unknown, writtenDuring }, `kept in ${dataDir}`).toEqual({
      findings: [],
      unknown: [],
      writtenDuring: faultsThatAllowWrites(done.evidence.strikes).map(({ name }) => name),
    });
    expect(listSkippedFaults(done).toSorted()).toEqual(
      listUnsupportedFaults(faults, subject).toSorted(),
    );
    expect(getNames(schedule.map(({ fault }) => fault)).toSorted()).toEqual(
      getNames(faults).toSorted(),
    );
    expect(done.evidence.strikes).toHaveLength(schedule.length);
    failed = false;
  }, 1_200_000);
});

/**
 * If writes must continue during the fault, it is healed only after a new write has been acknowledged.
 *
 * @param writtenDuring receives the fault's name, unless no write is acknowledged
 */
function holdUntilWrite(planned: PlannedFault, writtenDuring: string[]): PlannedFault {
  const { fault, target } = planned;
  if (!fault.writesContinue(target)) return planned;
  const inject: Fault["inject"] = async (context) => {
    const injected = await fault.inject(context);
    return {
      ...injected,
      async heal() {
        if (await pollUntil(() => tryWrite(context, injected.affected), patienceMs))
          writtenDuring.push(fault.name);
        await injected.heal();
      },
    };
  };
  return { ...planned, fault: { ...fault, inject } };
}

/** @returns whether a node that the fault does not affect has acknowledged the write */
async function tryWrite(context: FaultContext, affected: readonly number[]): Promise<boolean> {
  const unaffected = nodeNumbers(context.testCluster).filter((node) => !affected.includes(node));
  const { outcome, node: position } = await context.write(context.random.pick(unaffected));
  return outcome === "ok" && position !== null && unaffected.includes(position + 1);
}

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
