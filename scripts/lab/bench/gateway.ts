/** Single calls to etcd's JSON gateway: a write, and a read that shows how far a member has caught up. */
import { z } from "zod";
import { post } from "../../clusterAccess/request.ts";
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

/**
 * Enables permissions, with one user who may access all keys. The user is not root, because root skips the permission
 * check.
 *
 * @returns that user's token
 */
export async function enablePermissions(url: string): Promise<string> {
  const user = { name: "bench", password: "bench" };
  const allKeys = { permType: "READWRITE", key: "AA==", range_end: "AA==" };
  await call(url, "auth/user/add", { name: "root", password: "root" });
  await call(url, "auth/user/grant", { user: "root", role: "root" });
  await call(url, "auth/user/add", user);
  await call(url, "auth/role/add", { name: "bench" });
  await call(url, "auth/role/grant", { name: "bench", perm: allKeys });
  await call(url, "auth/user/grant", { user: "bench", role: "bench" });
  await call(url, "auth/enable", {});
  return z.object({ token: z.string() }).parse(await call(url, "auth/authenticate", user)).token;
}

/** @throws Error unless the call succeeds in time */
export async function call(
  url: string,
  path: string,
  request: object,
  timeoutMs = 10_000,
): Promise<unknown> {
  const { status, text } = await post(`${url}/v3/${path}`, request, timeoutMs);
  if (status !== 200) throw new Error(`${url}/v3/${path} returned ${status}: ${text}`);
  return JSON.parse(text);
}

const key = Buffer.from("recovery").toString("base64");

export function toHttpRequest(url: string, path: string, request: object): HttpRequest {
  return { url: `${url}/v3/${path}`, method: "POST", body: JSON.stringify(request) };
}
