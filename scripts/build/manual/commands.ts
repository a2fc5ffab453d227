/** Generates a page for each command, and their index, from the declarations that `--help` prints. */
import type { Command } from "commander";
import { commandGroups, commands } from "../../commands/table.ts";
import { findCommandHelp } from "../../lib/command.ts";
import type { Pages } from "./files.ts";
import { formatHelpBlocks, formatHelpLine } from "./helpText.ts";
import { formatPage, formatTable } from "./markdown.ts";
import { OptionTables } from "./optionTables.ts";

const folder = "docs/reference/commands";
const source = "scripts/commands";
const exitCodesLink = "[Exit codes](../../command-line.md#exit-codes-and---json)";

export async function generateCommandPages(): Promise<Pages> {
  const modules = await Promise.all([...commands.values()].map(({ options }) => options()));
  return formatCommandPages(modules.map(({ command }) => command()));
}

/** @throws Error unless `newCommand` has declared each command */
export function formatCommandPages(declared: readonly Command[]): Pages {
  const tables = new OptionTables(
    declared.map((command) => [command, ...listSubcommands(command)]),
  );
  return new Map([
    [`${folder}/README.md`, formatIndex(tables)],
    ...declared.map((command) => formatCommandPage(command, tables)),
  ]);
}

function formatIndex(tables: OptionTables): string {
  return formatPage("Commands", source, [
    "These pages have the same content as `dstack-cluster COMMAND --help`. [Command line](../../command-line.md) explains\n" +
      "how commands find a cluster, fail over and report errors. Exit code 2 always means wrong usage.",
    ...Object.entries(commandGroups).flatMap(([title, group]) => [
      `## ${title}`,
      formatTable([
        ["command", "use it to"],
        ...Object.entries(group).map(([name, { summary }]) => [
          `[\`${name}\`](${name}.md)`,
          formatHelpLine(summary),
        ]),
      ]),
    ]),
    "## Shared options",
    "Each command's page names the shared options that it takes. If a page describes an option itself, that description applies.\n" +
      "A subcommand also accepts the options of its command.",
    tables.formatShared(),
  ]);
}

function formatCommandPage(command: Command, tables: OptionTables): [path: string, text: string] {
  const declared = findCommandHelp(command);
  if (declared === undefined) throw new Error(`Declare ${command.name()} with newCommand().`);
  const { name, description, notes, examples, exitMeanings } = declared;
  const exampleLines = examples.map(([usage, effect]) => `# ${effect}\ndstack-cluster ${usage}`);
  const subcommands = listSubcommands(command);
  const text = formatPage(command.name(), source, [
    ...formatHelpBlocks(description),
    command.usage() === "[options]"
      ? ""
      : formatCode("text", command.createHelp().commandUsage(command)),
    formatList(formatArguments(command)),
    ...formatHelpBlocks(notes),
    `${exitCodesLink}: ${formatHelpLine(`0 ${exitMeanings[0]}; 1 ${exitMeanings[1]}.`)}`,
    "## Examples",
    formatCode("sh", exampleLines.join("\n\n")),
    ...formatSubcommands(subcommands),
    ...tables.format(command, { page: name, title: name }),
    ...subcommands.flatMap((each) => tables.format(each, { page: name, title: formatName(each) })),
  ]);
  return [`${folder}/${name}.md`, text];
}

/** Lists the subcommands at every depth. */
function listSubcommands(parent: Command): readonly Command[] {
  const children = parent.createHelp().visibleCommands(parent);
  return children.flatMap((command) => [command, ...listSubcommands(command)]);
}

function formatSubcommands(subcommands: readonly Command[]): readonly string[] {
  if (subcommands.length === 0) return [];
  const lines = subcommands.flatMap(formatArguments);
  const common = new Set(lines.filter((line) => lines.filter((each) => each === line).length > 1));
  const rows = subcommands.map((command) => {
    const usage = `\`${formatName(command)} ${command.usage()}\``.replace(" [options]", "");
    const summary = formatHelpLine(command.createHelp().subcommandDescription(command));
    // An alias of another command refers to that command's page.
    const original = findCommandHelp(command)?.name;
    const details =
      original === undefined
        ? formatArguments(command).filter((line) => !common.has(line))
        : [`see [\`${original}\`](${original}.md)`];
    return [usage, [summary, ...details].join("<br>")];
  });
  return [
    "## Subcommands",
    formatTable([["subcommand", "use it to"], ...rows]),
    common.size === 0 ? "" : "Unless a row says otherwise:",
    formatList([...common]),
  ];
}

function formatArguments(command: Command): readonly string[] {
  const help = command.createHelp();
  return command.registeredArguments.flatMap((argument) => {
    const meaning = formatHelpLine(help.argumentDescription(argument));
    return meaning === "" ? [] : [`\`${argument.name()}\`: ${meaning}`];
  });
}

/** @returns the words after `dstack-cluster`, such as "fault chain stop" */
function formatName(command: Command): string {
  if (command.parent === null) return command.name().replace("dstack-cluster ", "");
  return `${formatName(command.parent)} ${command.name()}`;
}

function formatList(lines: readonly string[]): string {
  return lines.map((line) => `- ${line}`).join("\n");
}

function formatCode(language: string, code: string): string {
  return `\`\`\`${language}\n${code}\n\`\`\``;
}
