/** The values here were compared with `docker compose config` of Compose 2.26. */
import { expect, test } from "vitest";
import { parseComposeYaml } from "../../../scripts/release/composeYaml.ts";

test.each([
  ...["1_000", "1_0.5", "-012", "+012", "-0o17", "0O17", "0b11", "-0x1F", "0X1F"],
  ...["1e6", "1000000.0", "-0.0", "2001-12-14", "2001-12-14T21:59:43Z", "2001-12-14 21:59:43"],
])("%s is refused without quotes, because Compose reads it differently", (value) => {
  expect(() => parseComposeYaml(`a: 1\nb: ${value}`)).toThrow(/^line 2: .* expected it in quotes/);
  expect(parseComposeYaml(`"${value}"`)).toBe(value);
});

test.each([
  ["012", 10],
  ["0o17", 15],
  ["0x1E", 30],
  ["08", 8],
  ["1000000", 1_000_000],
  ["1e3", 1_000],
  ["_1", "_1"],
  ["22:22", "22:22"],
  ["no", "no"],
  ["2001-13-45", "2001-13-45"],
  ["!!str 1_000", "1_000"],
])("%s is read as Compose reads it", (text, value) => {
  expect(parseComposeYaml(text)).toBe(value);
});

test.each(['"a\\x85b"', '"a\\x7fb"', "!!binary YQ==", "!!timestamp 2001-12-14"])(
  "%s is refused, because the file for the CVM could not hold it",
  (text) => expect(() => parseComposeYaml(text)).toThrow("line 1: expected"),
);
