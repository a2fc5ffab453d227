/** Finds every option and argument whose error or help states a range of numbers, and tries the ends of that range. */
import type { Command } from "commander";
import { expect, test } from "vitest";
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

test("every numeric option accepts both ends of its stated range, and nothing beyond them", async () => {
  const ranges: Range[] = [];
  for (const [name, { options }] of commands)
    ranges.push(...listRanges((await options()).command(), name));
  expect(ranges.length).toBeGreaterThan(100);
  expect(ranges.map(({ name }) => name)).toEqual(
    expect.arrayContaining(["restore bump-revision", "deployment rollback to", "soak hours"]),
  );
  for (const { name, min, max, findError } of ranges) {
    for (const end of [min, max]) expect.soft(findError(`${end}`), `${name} ${end}`).toBeNull();
    for (const beyond of [min - 1, max + 1])
      expect.soft(findError(`${beyond}`), `${name} ${beyond}`).not.toBeNull();
  }
});
