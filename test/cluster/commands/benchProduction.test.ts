import { rmSync } from "node:fs";
import { expect, test } from "vitest";
import { findEtcdOnPath } from "../../../scripts/lab/bench/etcd.ts";
import { tabulateComparison } from "../../../scripts/lab/bench/production/report.ts";
import type { Comparison } from "../../../scripts/lab/bench/production/run.ts";
import { canFindSocketOwners } from "../../../scripts/local/network/socketOwner.ts";
import { runCliJson } from "../../support/commandLine.ts";

const { PATH: path } = process.env;
const canRun = canFindSocketOwners && findEtcdOnPath(path) !== null;
/**
 * Sidecars choose their members at random, and the time to reconnect is measured only if the killed follower had one.
 * With this many, the chance that it has none is below one in a million.
 */
const sidecarCount = 40;

test.runIf(canRun)(
  "--production --vs-etcd measures each kind of row in one run",
  async () => {
    const loads = ["range", "private-multiplexed", "large-20"];
    const args = `bench --production --vs-etcd --rows idle,${loads},sidecars --sidecars ${sidecarCount} --rounds 1 --seconds 1 --warm-up 1`;
    const { file, production } = await runCliJson<{ file: string; production: Comparison }>(
      args.split(" "),
      // On a busy machine, an election could fail all calls of such a short round.
      { SUSPECT_AFTER_MS: "5000" },
    );
    rmSync(file);

    expect(production.idle).toEqual({ ours: [expect.any(Number)], etcd: [expect.any(Number)] });
    expect(production.loads.map(({ row }) => row)).toEqual(loads);
    for (const { row, ours, etcd } of production.loads) {
      expect([ours.length, etcd.length]).toEqual([1, 1]);
      for (const { perSecond, cpuMicros, peakMiB } of [...ours, ...etcd]) {
        expect(Math.min(perSecond, cpuMicros.members, peakMiB), row).toBeGreaterThan(0);
        expect(cpuMicros.proxy > 0, row).toBe(row === "private-multiplexed");
      }
    }
    const table = tabulateComparison(production);
    expect(table.map(([load]) => load)).toContain(
      `${sidecarCount} sidecars, each with a lease and a watch`,
    );
    expect(table.filter(([, , ours]) => ours === "-")).toEqual([]);
  },
  600_000,
);
