import { expect, test } from "vitest";
import { findMark, mark } from "./marks.ts";

test.each(["latin1", "hex", "base64", "base64url"] as const)(
  "a mark is found in %s at any offset",
  (encoding) => {
    for (const before of ["", "a", "ab"]) {
      expect(findMark(Buffer.from(before + mark("pin")).toString(encoding))).not.toBeNull();
      expect(findMark(Buffer.from(`${before}pin`).toString(encoding))).toBeNull();
    }
  },
);

test.each([
  ["bytes", [Buffer.from(mark("pin"))]],
  ["a field's name", { [mark("pin")]: 1 }],
  ["an iterator", { entries: [mark("pin")].values() }],
  ["an error's cause", new Error("it failed", { cause: new Error(mark("pin")) })],
])("a mark is found in %s", (_place, value) => {
  expect(findMark(value)).toContain(mark("pin"));
});
