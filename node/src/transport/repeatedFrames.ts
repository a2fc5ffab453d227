/** Idle members send the same report, ping and pong again and again. Comparing bytes is cheaper than validating JSON. */
import type { Frame } from "./codec.ts";
import type { Rejection } from "./rejection.ts";

type Decode = (body: Uint8Array) => Frame | Rejection;
type Decoded = { readonly body: Buffer; readonly frame: Frame };

/** @returns a decoder for one channel, which remembers its last report, and its last ping or pong */
export function reuseRepeatedFrames(decode: Decode): Decode {
  let report: Decoded | null = null;
  let keepAlive: Decoded | null = null;
  return (body) => {
    if (report?.body.length === body.length && report.body.equals(body)) return report.frame;
    if (keepAlive?.body.length === body.length && keepAlive.body.equals(body))
      return keepAlive.frame;
    const frame = decode(body);
    // The body is copied, because it is a view of a chunk that may be large, or freed later.
    if (frame.kind === "ping" || frame.kind === "pong")
      keepAlive = { body: Buffer.from(body), frame };
    else if (frame.kind === "message" && frame.message.kind === "report")
      report = { body: Buffer.from(body), frame };
    return frame;
  };
}
