/**
 * Headings for the options in a command's help. Many options come from functions that several commands share, so a
 * command assigns its headings by name, once it has all its options.
 */
import { type Command, Help, type HelpConfiguration, type Option } from "commander";

/** The long flags under each heading, in the order in which the help lists them. */
export type OptionGroups = Readonly<Record<string, readonly string[]>>;

const positions = new WeakMap<Option, number>();
const commonFlags = ["--json", "--help"];

/**
 * Options that no group names come last, under "Other options".
 *
 * @throws Error if a group names an option that the command does not have
 */
export function groupOptions(command: Command, groups: OptionGroups): Command {
  // A subcommand shares its parent's help option, whose heading must not change.
  command.helpOption("-h, --help", "show this help");
  const options = new Help().visibleOptions(command);
  for (const option of options) option.helpGroup("Other options:");
  const rows = Object.entries(groups).flatMap(([heading, flags]) =>
    flags.map((flag) => ({ heading, flag })),
  );
  for (const [position, { heading, flag }] of rows.entries()) {
    const option = options.find(({ long }) => long === flag);
    if (option === undefined)
      throw new Error(`"${heading}" lists ${flag}, which is not an option of ${command.name()}`);
    positions.set(option.helpGroup(`${heading}:`), position);
  }
  return command;
}

/** Lists the groups in their order, then the command's other options, and then those that all commands share. */
export const optionOrder: HelpConfiguration = {
  visibleOptions(command) {
    const options = new Help().visibleOptions(command);
    const rank = (option: Option) =>
      positions.get(option) ?? options.length + commonFlags.indexOf(option.long ?? "");
    return options.toSorted((first, second) => rank(first) - rank(second));
  },
  // Commander would sort the headings by the order in which their options were declared.
  groupItems: (_declared, visible, getGroup) => new Help().groupItems(visible, visible, getGroup),
};
