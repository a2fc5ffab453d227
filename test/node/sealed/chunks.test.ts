import { bytesToHex, hexToBytes, utf8ToBytes } from "@noble/hashes/utils.js";
import { expect, test } from "vitest";
import { createStreamReader, readRequest } from "../../../node/src/sealed/binaryHttp.ts";
import { sealCall, sealResponse } from "../../../node/src/sealed/call.ts";
import {
  createResponseSealer,
  openChunkedRequest,
  openChunkedResponse,
  sealChunkedRequest,
} from "../../../node/src/sealed/chunks.ts";
import { openRequest, sealRequest } from "../../../node/src/sealed/encapsulation.ts";
import { concatBytes, generateKeyPair } from "../../../node/src/sealed/hpke.ts";
import { createRecipient } from "../../../node/src/sealed/recipient.ts";

/** The example in the appendix of draft-ietf-ohai-chunked-ohttp. */
const vector = {
  recipient: await createRecipient(
    hexToBytes("1c190d72acdbe4dbc69e680503bb781a932c70a12c8f3754434c67d8640d8698"),
  ),
  request: "00034745540568747470730b6578616d706c652e636f6d012f",
  sealedRequest: hexToBytes(
    "01002000010001" +
      "8811eb457e100811c40a0aa71340a1b81d804bb986f736f2f566a7199761a032" +
      "1c2ad24942d4d692563012f2980c8fef437a336b9b2fc938ef77a5834f" +
      "1d2e33d8fd25577afe31bd1c79d094f76b6250ae6549b473ecd950501311" +
      "001c6c1395d0ef7c1022297966307b8a7f",
  ),
  responseNonce: "bcce7f4cb921309ba5d62edf1769ef09",
  responseChunks: [
    "1179bf1cc87fa0e2c02de4546945aa3d1e48",
    "12b348b5bd4c594c16b6170b07b475845d1f32",
    "00ed9d8a796617a5b27265f4d73247f639",
  ],
};

test("the draft's example request is decrypted, and its example response is produced and decrypted", async () => {
  const { request, exchange } = await openChunkedRequest(vector.recipient, vector.sealedRequest);
  expect(bytesToHex(request)).toBe(vector.request);

  const seal = await createResponseSealer(exchange, hexToBytes(vector.responseNonce));
  const sealed = [
    await seal(hexToBytes("01"), false),
    await seal(hexToBytes("40c8"), false),
    await seal(new Uint8Array(), true),
  ];
  expect(sealed.map(bytesToHex).join("")).toBe(
    vector.responseNonce + vector.responseChunks.join(""),
  );
  const chunks = openChunkedResponse(exchange, createStreamReader(sealed.values()));
  expect((await Array.fromAsync(chunks)).map(bytesToHex)).toEqual(["01", "40c8", ""]);
});

test("a request that is cut off, extended or changed at any byte is refused", async () => {
  const whole = vector.sealedRequest;
  const damaged = [...whole].flatMap((byte, at) => [
    whole.subarray(0, at),
    whole.with(at, byte ^ 1),
  ]);
  for (const sealed of [...damaged, concatBytes(whole, Uint8Array.of(0))])
    await expect(openChunkedRequest(vector.recipient, sealed)).rejects.toThrow();
});

const { privateKey, publicKey } = await generateKeyPair();
const key = { id: 1, publicKey };
const recipient = await createRecipient(privateKey);

test("an oblivious request is not a valid chunked request, nor the other way round", async () => {
  const whole = (await sealRequest(key, utf8ToBytes("a"))).sealed;
  const chunked = (await sealChunkedRequest(key, utf8ToBytes("a"))).sealed;
  const asChunk = concatBytes(whole.subarray(0, 39), Uint8Array.of(0), whole.subarray(39));
  const asWhole = concatBytes(chunked.subarray(0, 39), chunked.subarray(40));
  for (const sealed of [whole, asChunk])
    await expect(openChunkedRequest(recipient, sealed)).rejects.toThrow();
  for (const sealed of [chunked, asWhole])
    await expect(openRequest(recipient, sealed)).rejects.toThrow();
});

const eventStream = { headers: { "content-type": "text/event-stream" } };

/** Seals a call, and the member's response to it. */
async function exchangeCall(init: ResponseInit, pieces: readonly string[]) {
  const body = new Uint8Array();
  const call = await sealCall(key, { method: "GET", path: "/notes", fields: [["a", "b"]], body });
  const { request, exchange } = await openChunkedRequest(recipient, call.sealed);
  const head = new Response(null, init);
  const chunks = await Array.fromAsync(sealResponse(exchange, head, pieces.map(utf8ToBytes)));
  const open = (sent: readonly Uint8Array[]) => call.openResponse(ReadableStream.from(sent));
  return { request, chunks, open };
}

test.each([0, 1, 16_370, 16_384, 100_000])(
  "a response of %i bytes arrives whole, however the network splits it",
  async (length) => {
    const text = "x".repeat(length);
    const { request, chunks, open } = await exchangeCall({ status: 201, headers: { c: "" } }, [
      text,
    ]);
    expect(readRequest(request)).toMatchObject({ path: "/notes", fields: [["a", "b"]] });
    const bytes = concatBytes(...chunks);
    const pieces = Array.from({ length: Math.ceil(bytes.length / 17) }, (_, at) =>
      bytes.subarray(17 * at, 17 * at + 17),
    );
    const response = await open(pieces);
    expect([response.status, response.headers.get("c")]).toEqual([201, ""]);
    expect(await response.text()).toBe(text);
  },
);

test("a response without content has no body", async () => {
  const { chunks, open } = await exchangeCall({ status: 204 }, []);
  expect(await open(chunks)).toMatchObject({ status: 204, body: null });
});

test("short requests, responses and events each have one length", async () => {
  const measure = async (init: ResponseInit, text: string) => {
    const { request, chunks } = await exchangeCall(init, [text, text]);
    return [request.length, ...chunks.map(({ length }) => length)];
  };
  expect(await measure({}, "a")).toEqual(await measure({ status: 404 }, "a".repeat(400)));
  expect(await measure(eventStream, "data: a\n\n")).toEqual(
    await measure(eventStream, `data: ${"a".repeat(200)}\n\n`),
  );
});

test.each([
  ["dropped", [0, 1, 3, 4], "1"],
  ["repeated", [0, 1, 2, 2, 3, 4], "12"],
  ["swapped", [0, 1, 3, 2, 4], "1"],
  ["cut off", [0, 1, 2, 3], "123"],
  ["ended early", [0, 1, 2, 4], "12"],
  ["taken from another stream", [0, 1, 7, 3, 4], "1"],
  ["added after the end", [0, 1, 2, 3, 4, 4], "123"],
])("a stream fails after its last good event if chunks are %s", async (_, order, expected) => {
  const events = ["1", "2", "3"].map((data) => `data: ${data}\n\n`);
  const { chunks, open } = await exchangeCall(eventStream, events);
  // The chunk at 0 has the headers.
  const all = [...chunks, ...(await exchangeCall(eventStream, events)).chunks];
  const { body } = await open(order.flatMap((at) => all[at] ?? []));
  let received = "";
  const reading = (async () => {
    for await (const piece of body ?? []) received += new TextDecoder().decode(piece);
  })();
  await expect(reading).rejects.toThrow();
  expect(received.replaceAll(/\D/g, "")).toBe(expected);
});

test("the response to another call is refused", async () => {
  const [{ open }, { chunks }] = [await exchangeCall({}, ["a"]), await exchangeCall({}, ["a"])];
  await expect(open(chunks)).rejects.toThrow();
});
