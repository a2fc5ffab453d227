/**
 * Formats the options on the commands' pages. An option that many commands share is described once, in the index. Options
 * that subcommands share are described where they first appear. Everywhere else they are only named, with a link.
 */
import type { Command } from "commander";
import { findCommandHelp } from "../../lib/command.ts";
import { formatHelpLine } from "./helpText.ts";
import { formatTable } from "./markdown.ts";

type Row = {
  readonly name: string;
  readonly heading: string;
  readonly variable: string | undefined;
  readonly cells: readonly string[];
  /** Equal for options that have the same flags and description. */
  readonly key: string;
};

/** A command's page, and its name there. The two are equal unless it is a subcommand. */
type Place = { readonly page: string; readonly title: string };

/** An option moves to the index if it is on this many pages. */
const sharingPagesMin = 4;
const sharedLink = "[Shared](README.md#shared-options)";

export class OptionTables {
  /** By name. A name has one meaning in the index: the most frequent one. */
  readonly #shared = new Map<string, Row>();
  /** By key: the latest place that describes an option. */
  readonly #described = new Map<string, Place>();
  readonly #formatted: { readonly place: Place; readonly keys: readonly string[] }[] = [];

  /** @param pages the commands on each page */
  constructor(pages: readonly (readonly Command[])[]) {
    const rows = pages.flatMap((page) => [
      ...new Map(page.flatMap(listRows).map((row) => [row.key, row])).values(),
    ]);
    const frequent = [...Map.groupBy(rows, ({ key }) => key).values()]
      .filter(({ length }) => length >= sharingPagesMin)
      .toSorted((a, b) => a.length - b.length);
    for (const row of frequent.flat()) this.#shared.set(row.name, row);
  }

  formatShared(): string {
    return formatRows([...this.#shared.values()].toSorted((a, b) => (a.name < b.name ? -1 : 1)));
  }

  /** Call it in the order of the pages, because later commands link to earlier ones. */
  format(command: Command, place: Place): readonly string[] {
    const all = listRows(command);
    if (all.length === 0) return [];
    const keys = all.map(({ key }) => key);
    const sibling = this.#findSibling(place, keys);
    this.#formatted.push({ place, keys });
    const rest = all.filter(({ key }) => !sibling?.keys.includes(key));

    const links: (readonly [link: string, row: Row])[] = [];
    const own: Row[] = [];
    for (const group of Map.groupBy(rest, ({ heading }) => heading).values()) {
      const isRepeated = group.length > 2 && group.every(({ key }) => this.#described.has(key));
      for (const row of group) {
        const link = this.#findLink(row, place, isRepeated);
        const variable = ` (env: ${row.variable})`;
        // Some commands also read a shared option from a variable.
        if (row.key === `${this.#shared.get(row.name)?.key}${variable}`)
          links.push([sharedLink, { ...row, name: `${row.name}${variable}` }]);
        else if (link === undefined) own.push(row);
        else links.push([link, row]);
      }
    }
    const linked = Map.groupBy(links, ([link]) => link);
    // The description of a single option is hardly longer than a link to it.
    for (const [link, rows] of linked) {
      if (link === sharedLink || rows.length > 1) continue;
      own.unshift(...rows.map(([, row]) => row));
      linked.delete(link);
    }
    for (const { key } of own) this.#described.set(key, place);

    const groups = Map.groupBy(own, ({ heading }) => heading);
    return [
      `## ${formatHeading(place)}`,
      sibling === undefined ? "" : `All options of ${formatLink(sibling.place, place)}.`,
      ...[...linked].map(
        ([link, rows]) => `${link}: ${rows.map(([, { name }]) => name).join(", ")}.`,
      ),
      ...[...groups].flatMap(([heading, rows], index) =>
        heading === "Options" && index === 0
          ? [formatRows(rows)]
          : [`### ${heading}`, formatRows(rows)],
      ),
    ];
  }

  /** Finds an earlier command on the same page whose options are all among these. A list of a few names needs no link. */
  #findSibling({ page }: Place, keys: readonly string[]) {
    return this.#formatted.find(
      (earlier) =>
        earlier.place.page === page &&
        earlier.keys.length > 3 &&
        earlier.keys.every((key) => keys.includes(key)),
    );
  }

  /** @param isRepeated whether the option's whole group is described already; only then may the link lead to another command's page */
  #findLink({ name, key }: Row, place: Place, isRepeated: boolean): string | undefined {
    if (this.#shared.get(name)?.key === key) return sharedLink;
    const home = this.#described.get(key);
    if (home === undefined || (home.page !== place.page && !isRepeated)) return undefined;
    return `As for ${formatLink(home, place)}`;
  }
}

function formatLink(target: Place, from: Place): string {
  const file = target.page === from.page ? "" : `${target.page}.md`;
  const anchor = formatHeading(target).toLowerCase().replaceAll(" ", "-");
  return `[\`${target.title}\`](${file}#${anchor})`;
}

function listRows(command: Command): readonly Row[] {
  // An alias of another command has its options on that command's page.
  if (command.parent !== null && findCommandHelp(command) !== undefined) return [];
  const help = command.createHelp();
  const options = help.visibleOptions(command).filter(({ long }) => long !== "--help");
  return options.map((option) => {
    const required = option.mandatory ? " (required)" : "";
    const cells = [
      `\`${option.flags}\`${required}`,
      formatHelpLine(help.optionDescription(option)),
    ];
    return {
      name: `\`${option.long}\`${required}`,
      heading: formatHelpLine((option.helpGroupHeading ?? "Options").replace(/:$/, "")),
      variable: option.envVar,
      cells,
      key: cells.join(" "),
    };
  });
}

function formatHeading({ page, title }: Place): string {
  return title === page ? "Options" : `Options of ${title}`;
}

/** A single option needs no table. */
function formatRows(rows: readonly Row[]): string {
  if (rows.length === 1) return `- ${rows[0]?.cells.join(": ")}`;
  return formatTable([["option", "meaning"], ...rows.map(({ cells }) => cells)]);
}
