import * as fc from "fast-check";
import { expect, test } from "vitest";
import { parseQuote, QuoteError } from "../../../../node/src/tee/quote/quote.ts";

const signedLength = 632;

/** A quote whose bytes count upwards, so that every field shows where it was read. */
function quoteBytes(change: { authLength?: number; auth?: number; padding?: number } = {}) {
  const { auth = 584, padding = 0, authLength = auth } = change;
  const bytes = new Uint8Array(signedLength + 4 + auth + padding);
  for (let at = 0; at < signedLength + 4 + auth; at += 1) bytes[at] = at % 251;
  const view = new DataView(bytes.buffer);
  view.setUint16(0, 4, true);
  view.setUint16(2, 2, true);
  view.setUint32(4, 0x81, true);
  view.setUint32(signedLength, authLength, true);
  return bytes;
}

/** The same for version 5, whose TD report starts six bytes later. */
function version5Bytes(bodyType: number, bodySize: number) {
  const bytes = Uint8Array.from({ length: 54 + bodySize + 4 + 584 }, (_, at) => at % 251);
  bytes.set([5, 0, 2, 0, 0x81, 0, 0, 0]);
  const view = new DataView(bytes.buffer);
  view.setUint16(48, bodyType, true);
  view.setUint32(50, bodySize, true);
  view.setUint32(54 + bodySize, 584, true);
  return bytes;
}

function hexAt(bytes: Uint8Array, at: number, size: number): string {
  return Buffer.from(bytes.subarray(at, at + size)).toString("hex");
}

test("every field is read from where Intel's layout puts it", () => {
  const bytes = quoteBytes();
  const quote = parseQuote(bytes);

  expect(quote.tdAttributes).toBe(hexAt(bytes, 168, 8));
  expect(quote.mrTd).toBe(hexAt(bytes, 184, 48));
  expect(quote.mrConfigId).toBe(hexAt(bytes, 232, 48));
  expect(quote.mrOwner).toBe(hexAt(bytes, 280, 48));
  expect(quote.mrOwnerConfig).toBe(hexAt(bytes, 328, 48));
  expect(quote.rtmrs).toEqual([376, 424, 472, 520].map((at) => hexAt(bytes, at, 48)));
  expect(quote.reportData).toBe(hexAt(bytes, 568, 64));
  expect(quote.signedBytes).toEqual(bytes.slice(0, signedLength));
  expect(quote.authData).toEqual(bytes.slice(signedLength + 4));
});

test.each([
  [2, 584],
  [3, 648],
  [4, 885],
])("a version 5 quote with body type %i has a TD report of %i bytes", (bodyType, bodySize) => {
  const bytes = version5Bytes(bodyType, bodySize);
  expect(parseQuote(bytes)).toMatchObject({
    qeVendorId: hexAt(bytes, 12, 16),
    teeTcbSvn: hexAt(bytes, 54, 16),
    tdAttributes: hexAt(bytes, 174, 8),
    rtmrs: [382, 430, 478, 526].map((at) => hexAt(bytes, at, 48)),
    reportData: hexAt(bytes, 574, 64),
    teeTcbSvn2: bodyType === 2 ? null : hexAt(bytes, 638, 16),
    mrServiceTd: bodyType === 2 ? null : hexAt(bytes, 654, 48),
    signedBytes: bytes.slice(0, 54 + bodySize),
    authData: bytes.slice(-584),
  });
});

test("a version 5 quote is refused if its body has an unknown type or the wrong size", () => {
  expect(() => parseQuote(version5Bytes(1, 384))).toThrow("its body type is 1, 2, 3 or 4 expected");
  expect(() => parseQuote(version5Bytes(5, 885))).toThrow("its body type is 5");
  expect(() => parseQuote(version5Bytes(2, 648))).toThrow("its body size is 648, 584 expected");
});

test("zeros after the end of a quote are tolerated, and any other bytes are refused", () => {
  const padded = quoteBytes({ padding: 64 });
  expect(parseQuote(padded).authData).toHaveLength(584);

  padded[padded.length - 1] = 1;
  expect(() => parseQuote(padded)).toThrow("bytes other than zero follow its signature");
});

test("a quote that is not TDX version 4 or 5 is refused, and the error names the field", () => {
  const withByte = (at: number, value: number) => quoteBytes().with(at, value);

  expect(() => parseQuote(withByte(0, 6))).toThrow("its version is 6, 4 or 5 expected");
  expect(() => parseQuote(withByte(2, 3))).toThrow("its attestation key type is 3, 2 expected");
  expect(() => parseQuote(withByte(4, 0))).toThrow("its TEE type is 0, 129 expected");
  expect(() => parseQuote(new Uint8Array(20_481))).toThrow("at most 20480 expected");
  expect(() => parseQuote(quoteBytes({ authLength: 585 }))).toThrow(
    "its signature should have 585 bytes, got 584",
  );
});

test("a truncated quote is refused, never misread", () => {
  for (const bytes of [quoteBytes(), version5Bytes(4, 885)]) {
    for (let length = 0; length < bytes.length; length += 1) {
      expect(() => parseQuote(bytes.slice(0, length))).toThrow(QuoteError);
    }
  }
});

test("arbitrary bytes are refused with a QuoteError, and never with another exception", async () => {
  const header = Uint8Array.of(4, 0, 2, 0, 0x81, 0, 0, 0);
  await fc.assert(
    fc.property(fc.uint8Array({ maxLength: 2_000 }), fc.boolean(), (bytes, plausible) => {
      const input = plausible ? Uint8Array.of(...header, ...bytes) : bytes;
      try {
        parseQuote(input);
      } catch (error) {
        expect(error).toBeInstanceOf(QuoteError);
      }
    }),
  );
});
