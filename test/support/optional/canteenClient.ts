/** The messages of Canteen's `client.py`, without libp2p. */
import { expect } from "vitest";
import { handleRequest } from "../../../scripts/examples/libp2p/protocol.ts";

export function frame(text: string, length = Buffer.byteLength(text)): Buffer {
  return Buffer.concat([
    Buffer.from(length.toString(16).padStart(8, "0"), "hex"),
    Buffer.from(text),
  ]);
}

/** Sends the bytes one by one. @returns the parsed response, which must fit into the client's one read */
export async function sendToExample(
  cluster: Parameters<typeof handleRequest>[0],
  bytes: Uint8Array,
): Promise<unknown> {
  const stream = ReadableStream.from(Array.from(bytes, (byte) => Uint8Array.of(byte)));
  const response = Buffer.from(await handleRequest(cluster, stream));
  expect(response.length).toBeLessThanOrEqual(8_192);
  expect(response.readUInt32BE()).toBe(response.length - 4);
  return JSON.parse(response.toString("utf8", 4));
}
