/** In the production shape, outages that begin with a member down end without an operator. */
import { expect, test } from "vitest";
import { measureOutages, type OutageResult } from "../../../scripts/lab/bench/outages/measure.ts";
import { outages } from "../../../scripts/lab/bench/outages/schedule.ts";
import { prepareCluster } from "../../../scripts/lab/bench/outages/systems.ts";
import { useCluster } from "../../support/cluster.ts";
import { runCli } from "../../support/commandLine.ts";
import { patienceMs } from "../../support/patience.ts";

const cluster = useCluster({ production: true, nodeEnvironment: { CHAIN_POLL_MS: "60000" } });

test("two of three members keep every write through a crash, a reboot and a power cut, and the third returns", async () => {
  const results: OutageResult[] = [];
  // This rejects if an acknowledged write is lost.
  await measureOutages(
    await prepareCluster(cluster),
    outages.filter(({ isOneDown }) => isOneDown),
    { patienceMs, onResult: (result) => results.push(result) },
  );
  expect(results).toMatchObject([
    { suspensionMs: expect.any(Number), remedyMs: null },
    { suspensionMs: null, remedyMs: null },
    { suspensionMs: null, remedyMs: null },
  ]);

  // The contract still has the zero key for the third member.
  const { stdout } = await runCli([
    "verify",
    "--data-dir",
    cluster.layout.dataDir,
    "--root",
    "dev",
  ]);
  expect(stdout).toContain("all 3 members pass");
}, 900_000);
