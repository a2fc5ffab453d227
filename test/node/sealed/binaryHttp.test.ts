import { hexToBytes } from "@noble/hashes/utils.js";
import { expect, test } from "vitest";
import {
  isHeadWithin,
  padMessage,
  readRequest,
  readResponse,
  writeRequest,
  writeResponse,
} from "../../../node/src/sealed/binaryHttp.ts";

/** RFC 9292 §5.1: the first example, with the length of each part before it. */
const example = hexToBytes(
  "0003474554056874747073000a2f68656c6c6f2e747874406c0a757365722d6167656e74346375726c2f372e31362e" +
    "33206c69626375726c2f372e31362e33204f70656e53534c2f302e392e376c207a6c69622f312e322e33" +
    "04686f73740f7777772e6578616d706c652e636f6d0f6163636570742d6c616e677561676506656e2c206d690000",
);

test("the RFC's example request survives a round trip", () => {
  const request = readRequest(example);
  expect(request).toMatchObject({ method: "GET", scheme: "https", authority: "" });
  expect(request.path).toBe("/hello.txt");
  expect(request.fields).toEqual([
    ["user-agent", "curl/7.16.3 libcurl/7.16.3 OpenSSL/0.9.7l zlib/1.2.3"],
    ["host", "www.example.com"],
    ["accept-language", "en, mi"],
  ]);
  // The last byte says that no trailers follow. It can be left out.
  expect(writeRequest(request)).toEqual(example.subarray(0, -1));
});

/** RFC 9292 §5.1: the same request streamed, without the lengths of its parts, and with zeros at its end. */
const streamed = hexToBytes(
  "0203474554056874747073000a2f68656c6c6f2e7478740a757365722d6167656e74346375726c2f372e31362e3320" +
    "6c69626375726c2f372e31362e33204f70656e53534c2f302e392e376c207a6c69622f312e322e3304686f7374" +
    "0f7777772e6578616d706c652e636f6d0f6163636570742d6c616e677561676506656e2c206d6900" +
    "00".repeat(12),
);

test("a streamed request decodes the same, with a chunked body and trailers", () => {
  expect(readRequest(streamed)).toEqual(readRequest(example));
  const end = streamed.length - 12;
  expect(readRequest(streamed.subarray(0, end))).toEqual(readRequest(example));
  expect(() => readRequest(streamed.subarray(0, end - 1))).toThrow("a field's name, got the end");
  const pieces = Uint8Array.of(2, 65, 66, 1, 67, 0, 1, 120, 0, 0);
  const { body, fields } = readRequest(Uint8Array.of(...streamed.subarray(0, end), ...pieces));
  expect([String(Buffer.from(body)), fields.length]).toEqual(["ABC", 3]);
  const tinyChunks = new Uint8Array(end + 20_002).fill(1);
  tinyChunks.set(streamed.subarray(0, end));
  expect(() => readRequest(tinyChunks)).toThrow("at most 10000 parts, each a piece of the body");
});

test("a request's header size is checked for both known-length and indeterminate-length framing", () => {
  const fieldsLength = 0x6c;
  const lineLength = 3 + 5 + 10;
  expect(isHeadWithin(example, lineLength + fieldsLength)).toBe(true);
  expect(isHeadWithin(example, lineLength + fieldsLength - 1)).toBe(false);
  // The length before each name and value is not counted.
  expect(isHeadWithin(streamed, lineLength + fieldsLength - 6)).toBe(true);
  expect(isHeadWithin(streamed, lineLength + fieldsLength - 7)).toBe(false);
});

test("interim responses and trailing zeros are skipped", () => {
  const message = {
    status: 404,
    fields: [["x", "\u00e9"]],
    body: Uint8Array.of(110, 111),
  } as const;
  const written = writeResponse(message);
  expect(readResponse(written)).toEqual(message);
  const interim = Uint8Array.of(0x40, 103, 0);
  const padded = Uint8Array.of(1, ...interim, ...written.subarray(1), 0, 0, 0);
  expect(readResponse(padded)).toEqual(message);
});

test("malformed messages are refused with an error that says what was expected", () => {
  const expected = [
    [Uint8Array.of(), "a framing indicator, got the end"],
    [Uint8Array.of(3), "a request (framing indicator 0 or 2), got 3"],
    [example.subarray(0, 30), "fields, got the end"],
    [Uint8Array.of(...example, 1), "nothing but zeros at the end"],
  ] as const;
  for (const [bytes, expectedMessage] of expected)
    expect(() => readRequest(bytes)).toThrow(expectedMessage);
  expect(() => readResponse(Uint8Array.of(1, 0))).toThrow("a status from 100 to 599, got 0");
  const response = { status: 200, fields: [["a", "\u0416"]], body: new Uint8Array() } as const;
  expect(() => writeResponse(response)).toThrow("expected bytes");
});

test("messages are padded to a power of two, up to a limit", () => {
  const lengths = (own: number, bytesMax = 9_000) =>
    padMessage(new Uint8Array(own), bytesMax).length;
  expect([1, 1_024, 1_025, 4_097].map((own) => lengths(own))).toEqual([1_024, 1_024, 2_048, 8_192]);
  expect([8_193, 9_000, 9_001].map((own) => lengths(own))).toEqual([9_000, 9_000, 9_001]);
  expect(readRequest(padMessage(writeRequest(readRequest(example)), 9_000))).toEqual(
    readRequest(example),
  );
});
