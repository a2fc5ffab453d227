/** Finds every option and argument whose error or help states a range of numbers. */
import type { Command } from "commander";
import { commands } from "../../../scripts/commands/table.ts";
import { describeError } from "../../../scripts/lib/failure.ts";

type Range = {
  readonly name: string;
  readonly min: number;
  readonly max: number;
  /** @returns null if the text is accepted */
  readonly findError: (text: string) => string | null;
};

const rangePattern = /(?:(\d[\d.]*)|above 0, up) to (\d+)/;

export async function listAllRanges(): Promise<readonly Range[]> {
  const ranges: Range[] = [];
  for (const [name, { options }] of commands)
    ranges.push(...listRanges((await options()).command(), name));
  return ranges;
}

function listRanges(command: Command, path: string): readonly Range[] {
  const own = [...command.options, ...command.registeredArguments].flatMap((input) => {
    function findError(text: string): string | null {
      try {
        input.parseArg?.(text, input.defaultValue);
        return null;
      } catch (error) {
        return describeError(error);
      }
    }
    return [findError("?") ?? "", input.description].flatMap((statement) => {
      const [, min = "0.000001", max] = rangePattern.exec(statement) ?? [];
      if (max === undefined) return [];
      const units = statement.includes("a unit (s, m, h or d)") ? ["s", "m", "h", "d"] : [""];
      return units.map((unit) => ({
        name: `${path} ${input.name()}`,
        min: Number(min),
        max: Number(max),
        findError: (text: string) => findError(text + unit),
      }));
    });
  });
  return [...own, ...command.commands.flatMap((sub) => listRanges(sub, `${path} ${sub.name()}`))];
}
