import fc from "fast-check";
import { expect, test } from "vitest";
import { printable, printableLines } from "../../../../node/src/runtime/lib/printable.ts";

test.each([
  ["clears the screen", "\u001b[2J", "\\u001b[2J"],
  ["does so with a single character", "\u009b2J", "\\u009b2J"],
  ["goes back over its line", "no\ryes", "no\\u000dyes"],
  ["begins a line of its own", "no\nVerified", "no\\u000aVerified"],
  ["separates lines in another way", "no\u2028Verified", "no\\u2028Verified"],
  ["turns the text around it", "\u202edeifireV\u2066", "\\u202edeifireV\\u2066"],
  ["is not to be seen", "a\u200bb\u{e0041}", "a\\u200bb\\udb40\\udc41"],
])("text that %s is escaped", (_, text, escaped) => {
  expect(printable(text)).toBe(escaped);
});

test("ordinary text is unchanged", () => {
  const text = 'Größe "12" → 东京 🚀';
  expect(printable(text)).toBe(text);
  expect(printableLines(`${text}\n${text}\n`)).toBe(`${text}\n${text}\n`);
});

test("escaped JSON parses to the same value", () => {
  fc.assert(
    fc.property(fc.jsonValue(), (value) => {
      const text = JSON.stringify(value);
      expect(JSON.parse(printable(text))).toEqual(JSON.parse(text));
    }),
  );
  const hostile = { "\u009b": "\\\u202e", "a\\": ["\u2028"] };
  expect(JSON.parse(printable(JSON.stringify(hostile)))).toEqual(hostile);
});
