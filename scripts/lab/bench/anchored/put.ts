/** A gRPC put that may share its connection with others. */
import type { ClientHttp2Session } from "node:http2";
import { finished } from "node:stream/promises";
import { create } from "../../../../node/src/stateMachine/etcd/message.ts";
import { putRequest } from "../../../../node/src/stateMachine/etcd/schema.ts";
import { encode } from "../../../../node/src/stateMachine/etcd/wire.ts";
import { toBytes } from "../../../../node/src/store/bytes.ts";
import { withPrefix } from "../load/etcd/frames.ts";
import { paths } from "../load/etcd/operations.ts";

/** A member ends an anchored call after 60 s, with the reason. */
const timeoutMs = 65_000;
const value = toBytes("v".repeat(100));

/** @returns its latency in milliseconds. @throws Error if it fails, or an anchored one is not confirmed */
export async function timePut(
  session: ClientHttp2Session,
  key: string,
  metadata: { readonly anchored?: string } = {},
): Promise<number> {
  const request = encode(putRequest, create(putRequest, { key: toBytes(key), value }));
  const startMs = performance.now();
  const headers = {
    ":method": "POST",
    ":path": paths.put,
    "content-type": "application/grpc",
    te: "trailers",
    ...metadata,
  };
  const stream = session.request(headers, { signal: AbortSignal.timeout(timeoutMs) });
  const received: Record<string, string> = {};
  for (const event of ["response", "trailers"])
    stream.on(event, (fields) => Object.assign(received, fields));
  await finished(stream.end(withPrefix(request)).resume());
  const { anchored, "grpc-status": status, "grpc-message": message = "no response" } = received;
  if (status !== "0") throw new Error(`a put failed: ${decodeURIComponent(message)}`);
  if (anchored !== metadata.anchored) throw new Error("an anchored put was not confirmed");
  return performance.now() - startMs;
}
