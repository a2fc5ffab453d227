/** What `doctor` checks without a deployment. test/cluster runs it against a running cluster. */
import { join } from "node:path";
import { expect, test } from "vitest";
import { main } from "../../../../scripts/commands/doctor/main.ts";
import { identifyProcess } from "../../../../scripts/lib/identity.ts";
import { checkProcesses } from "../../../../scripts/operations/doctor/local.ts";
import { checkEngine } from "../../../../scripts/operations/doctor/machine.ts";
import { temporaryFolder } from "../../../support/folders.ts";

test("a folder without a cluster fails the check, with the command that starts one", async () => {
  expect(await main(["--data-dir", temporaryFolder()])).toMatchObject({
    exitCode: 1,
    text: expect.stringMatching(/^FAIL +local cluster +there is no cluster in .*start/),
  });
});

test("a deployment given with --dir is never replaced by the local cluster", async () => {
  const folder = temporaryFolder();
  await expect(main(["--dir", folder])).rejects.toThrow(`there is no deployment in ${folder}`);
  await expect(main(["--dir", folder, "--data-dir", folder])).rejects.toThrow("expected one of");
});

test("processes that are missing from cluster.json are reported as ended", () => {
  const own = identifyProcess(process.pid) ?? expect.unreachable();
  const processes = ["chain", "node1"].map((name) => ({ ...own, name }));
  const nodes = [1, 2].map((number) => ({ number, wallet: null, leaving: false }));
  expect(checkProcesses({ nodes, processes }, { dataDir: "here" })).toMatchObject({
    result: "ill",
    found: "exited: simulator, node2",
  });
});

test("a Docker socket without an engine fails the check, and the error gives its path", async () => {
  const socket = join(temporaryFolder(), "docker.sock");
  expect(await checkEngine(socket)).toMatchObject([
    { check: "container engine", result: "ill", found: expect.stringContaining(socket) },
  ]);
});
