import { expect, test } from "vitest";
import { parseStartOptions } from "../../../../scripts/local/start/cli.ts";

test.each([
  ["0.2", 0.2],
  [".5", 0.5],
  ["12", 12],
])("--block-time %s is accepted", (text, blockTimeSeconds) => {
  expect(parseStartOptions(["--block-time", text])).toMatchObject({ blockTimeSeconds });
});

test.each(["0", "0.01", "-1", "3601", "0,2", "200ms", "1e1", ""])(
  "--block-time '%s' is refused",
  (text) => {
    expect(() => parseStartOptions([`--block-time=${text}`])).toThrow(
      "Expected a number of seconds from 0.05 to 3600, such as 0.2 or 12.",
    );
  },
);
