import { bytesToHex, hexToBytes, utf8ToBytes } from "@noble/hashes/utils.js";
import { expect, test } from "vitest";
import { readRequest, readResponse } from "../../../node/src/sealed/binaryHttp.ts";
import {
  openRequest,
  openResponse,
  readKeyConfig,
  sealRequest,
  writeKeyConfig,
  writeKeyList,
} from "../../../node/src/sealed/encapsulation.ts";
import { derivePublicKey, generateKeyPair } from "../../../node/src/sealed/hpke.ts";
import { createRecipient } from "../../../node/src/sealed/recipient.ts";

/** RFC 9458, appendix A: the gateway's key, its configuration, and one exchange. */
const vector = {
  privateKey: hexToBytes("3c168975674b2fa8e465970b79c8dcf09f1c741626480bd4c6162fc5b6a98e1a"),
  config: hexToBytes(
    "01002031e1f05a740102115220e9af918f738674aec95f54db6e04eb705aae8e79815500080001000100010003",
  ),
  request: "00034745540568747470730b6578616d706c652e636f6d012f",
  info: hexToBytes("6d6573736167652f626874747020726571756573740001002000010001"),
  sealedRequest: hexToBytes(
    "010020000100014b28f881333e7c164ffc499ad9796f877f4e1051ee6d31bad19dec96c208b472" +
      "6374e469135906992e1268c594d2a10c695d858c40a026e7965e7d86b83dd440b2c0185204b4d63525",
  ),
  response: "0140c8",
  sealedResponse: hexToBytes(
    "c789e7151fcba46158ca84b04464910d86f9013e404feea014e7be4a441f234f857fbd",
  ),
};

test("the RFC's example key configuration is read, and its example request is decrypted", async () => {
  const { id, publicKey } = readKeyConfig(vector.config);
  expect(id).toBe(1);
  expect(publicKey).toEqual(await derivePublicKey(vector.privateKey));
  const { request } = await openRequest(
    await createRecipient(vector.privateKey),
    vector.sealedRequest,
  );
  expect(bytesToHex(request)).toBe(vector.request);
  const read = { method: "GET", scheme: "https", authority: "example.com", path: "/" };
  expect(readRequest(request)).toEqual({ ...read, fields: [], body: new Uint8Array() });
});

test("the RFC's example response is decrypted", async () => {
  const ephemeral = vector.sealedRequest.subarray(7, 39);
  const exchange = await (await createRecipient(vector.privateKey))(ephemeral, vector.info);
  const response = await openResponse(exchange, vector.sealedResponse);
  expect(bytesToHex(response)).toBe(vector.response);
  expect(readResponse(response)).toEqual({ status: 200, fields: [], body: new Uint8Array() });
});

test("a request can be decrypted only by its gateway, and the response only by its client", async () => {
  const { privateKey, publicKey } = await generateKeyPair();
  const key = { id: 7, publicKey };
  const [sent, other] = await Promise.all([
    sealRequest(key, utf8ToBytes("who?")),
    sealRequest(key, utf8ToBytes("who?")),
  ]);
  const opened = await openRequest(await createRecipient(privateKey), sent.sealed);
  expect(opened.request).toEqual(utf8ToBytes("who?"));
  const sealedResponse = await opened.sealResponse(utf8ToBytes("me"));
  expect(await sent.openResponse(sealedResponse)).toEqual(utf8ToBytes("me"));
  await expect(other.openResponse(sealedResponse)).rejects.toThrow();
  await expect(
    openRequest(await createRecipient((await generateKeyPair()).privateKey), sent.sealed),
  ).rejects.toThrow();
  const elsewhere = Uint8Array.from(sent.sealed, (byte, at) => (at === 0 ? 8 : byte));
  await expect(openRequest(await createRecipient(privateKey), elsewhere)).rejects.toThrow();
});

test("a key configuration survives a round trip, and unsupported ones are refused", async () => {
  const key = { id: 255, publicKey: (await generateKeyPair()).publicKey };
  const written = writeKeyConfig(key);
  expect(readKeyConfig(written)).toEqual(key);
  expect(writeKeyList([key, key])).toEqual(
    Uint8Array.of(0, written.length, ...written, 0, written.length, ...written),
  );
  const expected = /expected X25519, HKDF-SHA256 and AES-128-GCM/;
  expect(() => readKeyConfig(written.subarray(0, -1))).toThrow(expected);
  expect(() => readKeyConfig(written.with(2, 0x10))).toThrow(expected);
  expect(() => readKeyConfig(written.with(written.length - 1, 3))).toThrow(expected);
});
