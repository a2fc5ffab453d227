/** Generates the index of commands from the table that `dstack-cluster --help` prints. */
import { commandGroups } from "../../commands/table.ts";
import { type Pages, readText } from "./files.ts";
import { fillSections, formatTable } from "./markdown.ts";
import { escapeText, formatCode } from "./text.ts";

const path = "docs/reference/command-line.md";

export function generateCommandIndex(): Pages {
  const blocks = Object.entries(commandGroups).flatMap(([title, group]) => {
    const rows = Object.entries(group).map(([name, { summary }]) => [
      formatCode(name),
      escapeText(summary),
    ]);
    return [`### ${title}`, formatTable([["command", "use it to"], ...rows])];
  });
  return new Map([[path, fillSections(readText(path), { commands: blocks.join("\n\n") })]]);
}
