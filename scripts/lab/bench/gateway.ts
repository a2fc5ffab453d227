/** Single calls to etcd's JSON gateway: a write, and a read that shows how far a member has caught up. */

import { z } from "zod";
import { anyKey } from "../../clusterAccess/tls.ts";
import { callOnce } from "../../store/etcd.ts";
import type { HttpRequest } from "./subject.ts";

/** The gateway encodes 64-bit numbers as JSON strings. */
const putSchema = z.object({ header: z.object({ revision: z.string() }) });
const rangeSchema = z.object({
  kvs: z.array(z.object({ mod_revision: z.string() })).default([]),
});

/**
 * Builds the requests that clients send to a system under test.
 * @param urls the members' URLs
 */
export function createClientRequests(urls: readonly string[]) {
  const getUrl = (position: number) => urls[position] ?? "";
  return {
    urls,
    write: (position: number) => toHttpRequest(getUrl(position), "kv/put", { key, value: key }),
    localRead: (position: number) =>
      toHttpRequest(getUrl(position), "kv/range", { key, serializable: true }),
    writePosition: (acknowledgement: unknown) =>
      Number(putSchema.parse(acknowledgement).header.revision),
    visiblePosition: (response: unknown) =>
      Number(rangeSchema.parse(response).kvs[0]?.mod_revision ?? 0),
  };
}

/** @throws Error unless the call succeeds in time */
export function call(
  url: string,
  path: string,
  body: object,
  timeoutMs = 10_000,
): Promise<unknown> {
  return callOnce({ url, pin: anyKey, timeoutMs }, path, body);
}

const key = Buffer.from("recovery").toString("base64");

export function toHttpRequest(url: string, path: string, request: object): HttpRequest {
  return { url: `${url}/v3/${path}`, method: "POST", body: JSON.stringify(request) };
}
