import { syncBuiltinESMExports } from "node:module";
import os from "node:os";
import { type Command, Option } from "commander";
import { expect, onTestFinished, test, vi } from "vitest";
import {
  formatCommandPages,
  generateCommandPages,
} from "../../../../scripts/build/manual/commands.ts";
import { formatHelpBlocks, formatHelpLine } from "../../../../scripts/build/manual/helpText.ts";
import { commands } from "../../../../scripts/commands/table.ts";
import { findCommandHelp, newCommand } from "../../../../scripts/lib/command.ts";

const folder = "docs/reference/commands";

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
  const page = formatCommandPages([brew]).get(`${folder}/brew.md`) ?? "";
  expect(page.split("\n")).toEqual(
    expect.arrayContaining([
      "Mind the steam.",
      "dstack-cluster brew pour",
      '| `--tea <kind>` | the leaves (default: "green", env: TEA) |',
      "## Options of brew pour",
      "| `brew pour <cup>` | fill a cup<br>`cup`: its name |",
      "- `--ml <n>` (required): the amount",
      "[Exit codes](../../command-line.md#exit-codes-and---json): 0 brewed; 1 spilled.",
    ]),
  );
  expect(page).not.toContain("internal");
});

test("the index describes an option that many commands share, but not a namesake with another meaning", () => {
  const pages = formatCommandPages(
    ["a", "b", "c", "d", "other"].map((name) =>
      newCommand({ name, description: "Brews.", examples: [] }).option(
        "--tea <kind>",
        name === "other" ? "the meal" : "the leaves",
      ),
    ),
  );
  expect(pages.get(`${folder}/README.md`)).toContain("| `--tea <kind>` | the leaves |");
  expect(pages.get(`${folder}/a.md`)).toMatch(/README.md#shared-options\): .*`--tea`/);
  expect(pages.get(`${folder}/a.md`)).not.toContain("the leaves");
  expect(pages.get(`${folder}/other.md`)).toContain("- `--tea <kind>`: the meal");
});

test("options of several subcommands are described at the first, and named at the others", () => {
  const brew = newCommand({ name: "brew", description: "Brews.", examples: [] });
  for (const name of ["pour", "refill"])
    brew.command(name).option("--ml <n>", "the amount").option("--hot", "heat it");
  expect(formatCommandPages([brew]).get(`${folder}/brew.md`)).toContain(
    "| `--hot` | heat it |\n\n## Options of brew refill\n\nAs for [`brew pour`](#options-of-brew-pour): `--ml`, `--hot`.\n",
  );
});

test("a single option of several subcommands is described at each", () => {
  const brew = newCommand({ name: "brew", description: "Brews.", examples: [] });
  for (const name of ["pour", "refill"]) brew.command(name).option("--ml <n>", "the amount");
  expect(formatCommandPages([brew]).get(`${folder}/brew.md`)).toContain(
    "- `--ml <n>`: the amount\n\n## Options of brew refill\n\n- `--ml <n>`: the amount\n",
  );
});

test("a subcommand that takes all the options of another one lists only its further options", () => {
  const brew = newCommand({ name: "brew", description: "Brews.", examples: [] });
  const addSubcommand = (name: string) =>
    brew.command(name).option("--ml <n>").option("--milk").option("--sugar").option("--lemon");
  addSubcommand("pour");
  addSubcommand("refill").option("--hot", "reheat it");
  expect(formatCommandPages([brew]).get(`${folder}/brew.md`)).toContain(
    "All options of [`brew pour`](#options-of-brew-pour).\n\n- `--hot`: reheat it\n",
  );
});

test("each command's page names every option of the command and of its subcommands", async () => {
  const pages = await generateCommandPages();
  const missing = (await listCommands()).flatMap((command) => {
    const name = (findCommandHelp(command) ?? findCommandHelp(command.parent ?? command))?.name;
    const page = pages.get(`${folder}/${name}.md`) ?? "";
    return command.options
      .filter(({ hidden, long }) => !hidden && !new RegExp(`${long}[ \`]`).test(page))
      .map(({ long }) => `${name} ${long}`);
  });
  expect(missing).toEqual([]);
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
