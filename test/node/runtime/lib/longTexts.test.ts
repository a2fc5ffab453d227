import * as fc from "fast-check";
import { expect, test } from "vitest";
import { longTexts } from "../../../../node/src/runtime/lib/longTexts.ts";
import {
  copyWritten,
  decodeLatin1,
  setNativeTextCodec,
  type TextCodec,
  writeCharacters,
  writeNumber,
  writer,
} from "../../../../node/src/store/codec.ts";

test("the native text conversion gives the same result as the store's own conversion", async () => {
  const convertWith = (by: TextCodec | null, bytes: Uint8Array, from: number) => {
    setNativeTextCodec(by);
    const text = decodeLatin1(bytes, from, bytes.length);
    const to = writer();
    writeNumber(to, 7, 1);
    writeCharacters(to, text);
    return [text, Buffer.from(copyWritten(to)).toString("hex")];
  };
  const bytes = fc.uint8Array({ minLength: 9, maxLength: 3_000 });
  await fc.assert(
    fc.property(bytes, fc.nat({ max: 9 }), (each, from) => {
      expect(convertWith(longTexts, each, from)).toEqual(convertWith(null, each, from));
    }),
  );
});
