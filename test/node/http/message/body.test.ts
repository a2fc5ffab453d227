import { expect, test } from "vitest";
import { readBytes } from "../../../../node/src/http/message/body.ts";

const pieces = Array.from({ length: 40 }, (_, at) => Buffer.alloc(10_000, String(at)));
const createRequest = (headers: Record<string, string>) => {
  const body = ReadableStream.from(pieces.map((piece) => new Uint8Array(piece)));
  return new Request("http://node/", { method: "POST", body, headers, duplex: "half" });
};

test.each([[{}], [{ "content-length": "400000" }]])(
  "a long body is read whole, or passed on chunk by chunk (headers %o)",
  async (headers) => {
    const whole = Buffer.concat(pieces);
    expect(whole.equals(await readBytes(createRequest(headers), 400_000))).toBe(true);
    const taken: Uint8Array[] = [];
    const take = (piece: Uint8Array) => void taken.push(piece);
    expect(await readBytes(createRequest(headers), 400_000, take)).toHaveLength(0);
    expect(Buffer.concat(taken).equals(whole)).toBe(true);
    await expect(readBytes(createRequest(headers), 399_999, take)).rejects.toThrow(
      "at most 399999",
    );
  },
);
