import { expect, test } from "vitest";

// The console is type-checked separately, with the browser's types.
const folder = "../../../node/src/console";
const { escapeBidi, toEditable, fromEditable } = (await import(`${folder}/bidi.js`)) as Record<
  "escapeBidi" | "toEditable" | "fromEditable",
  (text: string) => string
>;
const controls = "\u061c\u200e\u200f\u202a\u202b\u202c\u202d\u202e\u2066\u2067\u2068\u2069";

test("all bidirectional controls are escaped, and right-to-left letters are not", () => {
  expect(escapeBidi(controls)).toMatch(/^(\\u[\da-f]{4}){12}$/);
  expect(escapeBidi("שלום\n\u202etxt")).toBe("שלום\n\\u202etxt");
});

test("an editable text converts back exactly, even if it already looks escaped", () => {
  const parts = [controls, "\\", "u202e", "\\u202e", "\\u005c", "\\u0041", "$1", ""];
  const texts = parts.flatMap((a) => parts.flatMap((b) => parts.map((c) => a + b + c)));
  expect(texts.map(toEditable).join()).not.toMatch(/\p{Bidi_Control}/u);
  expect(texts.map(toEditable).map(fromEditable)).toEqual(texts);
});
