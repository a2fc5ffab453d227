/** Commander keeps only the last value of an option that is given several times, unless its parser collects them. */
import { isDeepStrictEqual } from "node:util";
import type { Command, Option } from "commander";
import { printError } from "./terminal.ts";

/** With these, a command would do only a part of its work. Scripts may override any other option by repeating it. */
const refusedNames = ["with", "file", "role", "prefix", "give-up", "drop"];

/** Call this after the option is added. The messages repeat no value, which may be a secret. */
export function reportDroppedValues(command: Command, option: Option): void {
  if (option.variadic || !(option.required || option.optional)) return;
  let earlier: unknown;
  command.on(`option:${option.name()}`, (text: string | null) => {
    const value: unknown = command.getOptionValue(option.attributeName());
    const isChanged = earlier !== undefined && !isDeepStrictEqual(value, earlier);
    earlier = value;
    if (!isChanged || text === null) return;
    const valueAlone = option.parseArg?.(text, option.defaultValue) ?? text;
    if (!isDeepStrictEqual(value, valueAlone)) return;
    if (refusedNames.includes(option.name()))
      command.error(`option '${option.flags}' takes one value: expected it only once`);
    printError(`warning: ${option.long} is given several times, and only its last value is used`);
  });
}
