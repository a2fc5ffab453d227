/** With `--json` the standard output of every command is one JSON document, whatever happens. */
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";
import { commands } from "../../scripts/commands/table.ts";
import { sharedFolder } from "../support/folders.ts";
import { runCommand } from "./run.ts";

const folder = sharedFolder();
const appCompose = join(folder, "app-compose.json");
writeFileSync(appCompose, "{}");

/** Calls that end quickly. Commands without a row are only tested with `--help` and wrong arguments. */
const quick: Readonly<Record<string, readonly [args: readonly string[], document: object]>> = {
  start: [["--data-dir", appCompose], { error: expect.stringContaining(appCompose) }],
  stop: [["--data-dir", folder], { dataDir: folder, wasRunning: false, ended: [] }],
  status: [["--data-dir", folder], { error: expect.stringContaining("no cluster") }],
  join: [["--data-dir", folder], { error: expect.stringContaining("no cluster") }],
  leave: [["2", "--data-dir", folder], { error: expect.stringContaining("no cluster") }],
  fault: [["heal", "--data-dir", folder], { error: expect.stringContaining("no cluster") }],
  new: [[appCompose], { error: expect.stringContaining("is not a valid service name") }],
  "compose-hash": [[appCompose], { composeHash: expect.stringMatching(/^44136fa355/) }],
  chaos: [["--dry-run", "--seed", "7"], { seed: 7, schedule: expect.any(Array) }],
  sim: [["--seed", "7"], { seed: 7, violation: null }],
  completion: [["zsh"], { shell: "zsh", script: expect.stringContaining("compinit") }],
};

async function runWithJson(
  ...args: readonly string[]
): Promise<{ code: number; document: object }> {
  const { code, output } = await runCommand([...args, "--json"]);
  return { code, document: JSON.parse(output) };
}

test.each([...commands.keys()])(
  "%s --json prints one JSON document, on success and on error",
  async (name) => {
    expect(await runWithJson(name, "--no-such-option")).toEqual({
      code: 2,
      document: { error: expect.stringMatching(/^unknown option|^required option/) },
    });
    const [args, document] = quick[name] ?? [
      ["--help"],
      { help: expect.stringContaining("--json") },
    ];
    expect((await runWithJson(name, ...args)).document).toMatchObject(document);
  },
);

test("an unknown command gives a JSON error", async () => {
  const error = expect.stringContaining("there is no command nothing");
  expect(await runWithJson("nothing")).toEqual({ code: 2, document: { error } });
});
