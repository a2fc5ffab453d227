/** The users of both systems. Loads run as a user who is not root, because root skips the permission check. */
import { text } from "node:stream/consumers";
import { z } from "zod";
import { anyKey } from "../../../clusterAccess/tls.ts";
import { createTransport } from "../../../clusterAccess/transport.ts";
import { call } from "../gateway.ts";

export type Credentials = { readonly name: string; readonly password: string };

export const benchUser: Credentials = { name: "bench", password: "bench" };
const prefixes = ["bench", "large"];
const timeoutMs = 60_000;
const tokenSchema = z.object({ token: z.string() });
const revisionSchema = z.object({ header: z.object({ revision: z.string() }) });

/** The production shape starts with permissions, so only etcd needs this. */
export async function enableLogins(url: string, root: Credentials): Promise<void> {
  await call(url, "auth/user/add", root);
  await call(url, "auth/user/grant", { user: root.name, role: "root" });
  await call(url, "auth/enable", {});
}

export async function addBenchUser(url: string, root: Credentials): Promise<void> {
  const token = await signIn(url, root);
  const { name } = benchUser;
  await callWithToken(url, token, "auth/user/add", benchUser);
  await callWithToken(url, token, "auth/role/add", { name });
  for (const prefix of prefixes) {
    const perm = { permType: "READWRITE", key: btoa(`${prefix}/`), range_end: btoa(`${prefix}0`) };
    await callWithToken(url, token, "auth/role/grant", { name, perm });
  }
  await callWithToken(url, token, "auth/user/grant", { user: name, role: name });
}

/** @returns the token */
export async function signIn(url: string, credentials: Credentials): Promise<string> {
  return tokenSchema.parse(await call(url, "auth/authenticate", credentials, timeoutMs)).token;
}

/** Discards the whole history. */
export async function compact(url: string, rootToken: string): Promise<void> {
  // The put makes a revision that is certainly not compacted yet.
  const response = await callWithToken(url, rootToken, "kv/put", { key: btoa("compaction") });
  const { revision } = revisionSchema.parse(response).header;
  await callWithToken(url, rootToken, "kv/compaction", { revision, physical: true });
}

async function callWithToken(
  url: string,
  token: string,
  path: string,
  request: object,
): Promise<unknown> {
  const target = new URL(`${url}/v3/${path}`);
  const response = await createTransport({ pin: anyKey }).send(target, {
    method: "POST",
    headers: { authorization: token },
    body: JSON.stringify(request),
    signal: AbortSignal.timeout(timeoutMs),
  });
  const body = await text(response);
  if (response.statusCode !== 200)
    throw new Error(`${target} returned ${response.statusCode}: ${body}`);
  return JSON.parse(body);
}
