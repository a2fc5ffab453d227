import * as fc from "fast-check";
import { expect, test } from "vitest";
import { hasPrefix } from "../../../node/src/store/bytes.ts";

test("hasPrefix agrees with startsWith", async () => {
  const text = fc.string({ unit: fc.constantFrom("\0", "\xff"), maxLength: 4 });
  await fc.assert(
    fc.property(text, text, (key, prefix) => {
      expect(hasPrefix(key, prefix)).toBe(key.startsWith(prefix));
    }),
  );
});
