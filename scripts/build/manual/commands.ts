/** Generates a page for each command, and their index, from the declarations that `--help` prints. */
import type { Command } from "commander";
import { commandGroups, commands } from "../../commands/table.ts";
import { findCommandHelp } from "../../lib/command.ts";
import type { Pages } from "./files.ts";
import { formatHelpBlocks, formatHelpLine } from "./helpText.ts";
import { formatPage, formatTable } from "./markdown.ts";

const folder = "docs/reference/commands";
const source = "scripts/commands";

export async function generateCommandPages(): Promise<Pages> {
  const pages = new Map([[`${folder}/README.md`, formatIndex()]]);
  for (const [name, { options }] of commands) {
    pages.set(`${folder}/${name}.md`, formatCommandPage((await options()).command()));
  }
  return pages;
}

function formatIndex(): string {
  return formatPage("Commands", source, [
    "These pages have the same content as `dstack-cluster COMMAND --help`. [Command line](../../command-line.md) explains\n" +
      "how commands find a cluster, fail over and report errors.",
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
  ]);
}

/** @throws Error unless `newCommand` has declared the command */
export function formatCommandPage(command: Command): string {
  const declared = findCommandHelp(command);
  if (declared === undefined) throw new Error(`Declare ${command.name()} with newCommand().`);
  const { name, description, notes, examples, exitMeanings } = declared;
  const exampleLines = examples.map(([usage, effect]) => `# ${effect}\ndstack-cluster ${usage}`);
  const exitRows = [...exitMeanings, "wrong usage"].map((meaning, code) => [
    String(code),
    formatHelpLine(meaning),
  ]);
  return formatPage(command.name(), source, [
    ...formatHelpBlocks(description),
    ...formatUsage(command),
    ...formatHelpBlocks(notes),
    "## Examples",
    formatCode("sh", exampleLines.join("\n\n")),
    ...listOptionTables(command).flatMap(({ heading, table }) => [`## ${heading}`, table]),
    ...formatSubcommands(command, name),
    "## Exit codes",
    formatTable([["code", "meaning"], ...exitRows]),
    "See also [the other commands](README.md), and [what all commands share](../../command-line.md).",
  ]);
}

function formatSubcommands(parent: Command, parentName: string): readonly string[] {
  const help = parent.createHelp();
  return help.visibleCommands(parent).flatMap((command) => {
    const name = `${parentName} ${command.name()}`;
    const head = [`## ${name}`, formatSentence(help.subcommandDescription(command))];
    // An alias of another command refers to that command's page.
    const original = findCommandHelp(command)?.name;
    if (original !== undefined) return [...head, `See [\`${original}\`](${original}.md).`];
    const tables = listOptionTables(command);
    return [
      ...head,
      ...formatUsage(command),
      ...tables.flatMap(({ heading, table }) =>
        tables.length === 1 ? [table] : [`### ${heading}`, table],
      ),
      ...formatSubcommands(command, name),
    ];
  });
}

function formatUsage(command: Command): readonly string[] {
  const help = command.createHelp();
  const rows = command.registeredArguments
    .map((argument) => [
      `\`${argument.name()}\``,
      formatHelpLine(help.argumentDescription(argument)),
    ])
    .filter(([, meaning]) => meaning !== "");
  const usage = formatCode("text", help.commandUsage(command));
  return rows.length === 0 ? [usage] : [usage, formatTable([["argument", "meaning"], ...rows])];
}

type OptionTable = { readonly heading: string; readonly table: string };

function listOptionTables(command: Command): readonly OptionTable[] {
  const help = command.createHelp();
  const options = help.visibleOptions(command).filter(({ long }) => long !== "--help");
  const groups = Map.groupBy(options, ({ helpGroupHeading = "Options:" }) => helpGroupHeading);
  return [...groups].map(([heading, group]) => ({
    heading: formatHelpLine(heading.replace(/:$/, "")),
    table: formatTable([
      ["option", "meaning"],
      ...group.map((option) => [
        `\`${option.flags}\`${option.mandatory ? " (required)" : ""}`,
        formatHelpLine(help.optionDescription(option)),
      ]),
    ]),
  }));
}

function formatSentence(phrase: string): string {
  return formatHelpLine(`${phrase.charAt(0).toUpperCase()}${phrase.slice(1).replace(/\.$/, "")}.`);
}

function formatCode(language: string, code: string): string {
  return `\`\`\`${language}\n${code}\n\`\`\``;
}
