import { join } from "node:path";
import { expect, test } from "vitest";
import { parseDeployOptions } from "../../../../../scripts/deploy/cli.ts";
import { withoutAbsentServices } from "../../../../../scripts/local/rehearsal/program/absentServices.ts";
import { temporaryFolder } from "../../../../support/folders.ts";
import { runCommand } from "../../../run.ts";

const oldRecipe = join(import.meta.dirname, "../../../release/released/9a5cc60b/releases.json");

test.each([
  ["a file that is only in a recorded image", oldRecipe, "/app/services/toggles.ts", false],
  ["a file on this machine", oldRecipe, "package.json", true],
  ["a missing file without such a release", "missing.json", "/app/services/toggles.ts", true],
])(
  "SERVICES is left out of a rehearsal only if it cannot run: %s",
  async (_, record, SERVICES, isPassed) => {
    const options = parseDeployOptions(["--rehearse", "--record", record, `SERVICES=${SERVICES}`]);
    const { document, text = "" } = await withoutAbsentServices(options, async ({ values }) => ({
      exitCode: 0,
      document: values,
    }));
    expect(document).toEqual(isPassed ? { SERVICES } : {});
    expect(text.includes("NOT rehearsed")).toBe(!isPassed);
  },
);

test("`deploy --rehearse` ends with that warning", async () => {
  const args = ["--rehearse", "--no-machines", "--dir", temporaryFolder(), "--record", oldRecipe];
  expect(await runCommand(["deploy", ...args, "SERVICES=/app/services/toggles.ts"])).toMatchObject({
    code: 0,
    output: expect.stringMatching(/NOT rehearsed.*\n$/),
  });
});
