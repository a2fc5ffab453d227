import * as fc from "fast-check";
import { expect, test } from "vitest";
import { printable, printableLines } from "../../../../node/src/runtime/lib/printable.ts";

test.each([
  ["clears the screen", "\u001b[2J", "\\u001b[2J"],
  ["clears the screen with a one-character CSI", "\u009b2J", "\\u009b2J"],
  ["contains a carriage return", "no\ryes", "no\\u000dyes"],
  ["contains a line feed", "no\nVerified", "no\\u000aVerified"],
  ["contains a Unicode line separator", "no\u2028Verified", "no\\u2028Verified"],
  ["contains a right-to-left override", "\u202edeifireV\u2066", "\\u202edeifireV\\u2066"],
  ["contains invisible characters", "a\u200bb\u{e0041}", "a\\u200bb\\udb40\\udc41"],
])("text that %s is escaped", (_, text, escaped) => {
  expect(printable(text)).toBe(escaped);
});

test("ordinary text is unchanged", () => {
  const text = 'Größe "12" → 东京 🚀';
  expect(printable(text)).toBe(text);
  expect(printableLines(`${text}\n${text}\n`)).toBe(`${text}\n${text}\n`);
});

test("escaped JSON parses to the same value", async () => {
  await fc.assert(
    fc.property(fc.jsonValue(), (value) => {
      const text = JSON.stringify(value);
      expect(JSON.parse(printable(text))).toEqual(JSON.parse(text));
    }),
  );
  const hostile = { "\u009b": "\\\u202e", "a\\": ["\u2028"] };
  expect(JSON.parse(printable(JSON.stringify(hostile)))).toEqual(hostile);
});
