/** Compared with the platform's own implementation. */
import * as fc from "fast-check";
import { expect, test } from "vitest";
import { fromUtf8, toUtf8 } from "../../../node/src/store/utf8.ts";

test("any text encodes to the same UTF-8 as Node's, and survives a round trip", async () => {
  const text = fc.string({
    unit: fc.oneof(fc.string({ unit: "binary" }), fc.constant("\ud800%u41")),
  });
  await fc.assert(
    fc.property(text, (sample) => {
      const bytes = toUtf8(sample);
      expect(bytes).toBe(Buffer.from(sample, "utf8").toString("latin1"));
      expect(fromUtf8(bytes)).toBe(sample.toWellFormed());
    }),
  );
});
