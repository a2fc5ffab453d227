/** What `doctor` checks without a deployment. test/cluster runs it against a running cluster. */
import { expect, test } from "vitest";
import { checkProcesses } from "../../../scripts/doctor/local.ts";
import { main } from "../../../scripts/doctor/main.ts";
import { identifyProcess } from "../../../scripts/lib/identity.ts";
import { temporaryFolder } from "../../support/folders.ts";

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
