import { syncBuiltinESMExports } from "node:module";
import os from "node:os";
import { type Command, Option } from "commander";
import { expect, onTestFinished, test, vi } from "vitest";
import {
  formatCommandPage,
  generateCommandPages,
} from "../../../../scripts/build/manual/commands.ts";
import { formatHelpBlocks, formatHelpLine } from "../../../../scripts/build/manual/helpText.ts";
import { commands } from "../../../../scripts/commands/table.ts";
import { newCommand } from "../../../../scripts/lib/command.ts";

async function listCommands(): Promise<readonly Command[]> {
  const modules = await Promise.all([...commands.values()].map(({ options }) => options()));
  return modules.map(({ command }) => command()).flatMap((each) => [each, ...each.commands]);
}

test("a page has the command's notes, examples, options and subcommands, and nothing hidden", () => {
  const brew = newCommand({
    name: "brew",
    description: "Brews.",
    notes: "Mind the steam.",
    examples: [["brew pour", "fills a cup"]],
    exitMeanings: ["brewed", "spilled"],
  })
    .addOption(new Option("--tea <kind>", "the leaves").default("green").env("TEA"))
    .addOption(new Option("--internal").hideHelp());
  brew.command("internal", { hidden: true });
  brew
    .command("pour")
    .description("fill a cup")
    .argument("<cup>", "its name")
    .requiredOption("--ml <n>", "the amount");
  const page = formatCommandPage(brew);
  expect(page.split("\n")).toEqual(
    expect.arrayContaining([
      "Mind the steam.",
      "dstack-cluster brew pour",
      '| `--tea <kind>` | the leaves (default: "green", env: TEA) |',
      "## brew pour",
      "| `cup` | its name |",
      "| `--ml <n>` (required) | the amount |",
      "| 1 | spilled |",
    ]),
  );
  expect(page).not.toContain("internal");
});

test("the pages do not depend on the machine, the environment or chance", async () => {
  const pages = await generateCommandPages();
  onTestFinished(() => {
    vi.unstubAllEnvs();
    vi.restoreAllMocks();
    syncBuiltinESMExports();
  });
  const variables = (await listCommands()).flatMap(({ options }) =>
    options.flatMap(({ envVar }) => envVar ?? []),
  );
  for (const name of [...variables, "HOME", "TMPDIR", "COLUMNS"]) vi.stubEnv(name, "41");
  vi.spyOn(os, "availableParallelism").mockReturnValue(997);
  vi.spyOn(os, "totalmem").mockReturnValue(997e9);
  syncBuiltinESMExports();
  expect(await generateCommandPages()).toEqual(pages);
});

test("no command lists more than 15 options under one heading", async () => {
  const crowded = (await listCommands()).filter(({ options }) => {
    const groups = Map.groupBy(options, ({ helpGroupHeading }) => helpGroupHeading);
    return [...groups.values()].some(({ length }) => length > 15);
  });
  expect(crowded.map((command) => command.name())).toEqual([]);
});

test.each([
  ["<key>.payments, or 0 3 * * *", String.raw`\<key>.payments, or 0 3 \* \* \*`],
  ["with --dry-run, or `run --file <f>`", "with `--dry-run`, or `run --file <f>`"],
  ["such as http://host:8000/path, in RPC_URLS", "such as `http://host:8000/path`, in RPC_URLS"],
  ["Read docs/backup.md.", "Read [docs/backup.md](../../backup.md)."],
])("the help text %j becomes Markdown", (text, markdown) => {
  expect(formatHelpLine(text)).toBe(markdown);
});

test("columns in a help text keep their layout", () => {
  expect(formatHelpBlocks("\nFaults:\n\n  kill  <node>\n")).toEqual([
    "Faults:",
    "```text\n  kill  <node>\n```",
  ]);
});
