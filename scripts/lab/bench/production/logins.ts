/** The users of both systems. Loads run as a user who is not root, because root skips the permission check. */

import { z } from "zod";
import { anyKey } from "../../../clusterAccess/tls.ts";
import { type Credentials, callOnce } from "../../../store/etcd.ts";

export type KeyRanges = readonly { readonly key: string; readonly range_end: string }[];

export const benchUser: Credentials = { name: "bench", password: "bench" };
const benchRanges = ["bench", "large"].map((prefix) => ({
  key: btoa(`${prefix}/`),
  range_end: btoa(`${prefix}0`),
}));
export const allKeys = { key: "AA==", range_end: "AA==" };
const connection = { pin: anyKey, timeoutMs: 60_000 };
const revisionSchema = z.object({ header: z.object({ revision: z.string() }) });

/** Enables permissions, with one user who may access all keys. @returns that user's token */
export async function enablePermissions(url: string): Promise<string> {
  const root = { name: "root", password: "root" };
  await enableLogins(url, root);
  await addBenchUser(url, root, [allKeys]);
  return await signIn(url, benchUser);
}

/** A cluster in the production shape does not need this, because it starts with permissions. */
export async function enableLogins(url: string, root: Credentials): Promise<void> {
  const target = { ...connection, url };
  await callOnce(target, "auth/user/add", root);
  await callOnce(target, "auth/user/grant", { user: root.name, role: "root" });
  await callOnce(target, "auth/enable", {});
}

export async function addBenchUser(
  url: string,
  root: Credentials,
  ranges: KeyRanges = benchRanges,
): Promise<void> {
  const asRoot = { ...connection, url, token: await signIn(url, root) };
  const { name } = benchUser;
  await callOnce(asRoot, "auth/user/add", benchUser);
  await callOnce(asRoot, "auth/role/add", { name });
  for (const range of ranges) {
    await callOnce(asRoot, "auth/role/grant", { name, perm: { permType: "READWRITE", ...range } });
  }
  await callOnce(asRoot, "auth/user/grant", { user: name, role: name });
}

/** @returns the token */
export async function signIn(url: string, credentials: Credentials): Promise<string> {
  const response = await callOnce({ ...connection, url }, "auth/authenticate", credentials);
  return (response as { readonly token: string }).token;
}

/** Discards the whole history. */
export async function compact(url: string, rootToken: string): Promise<void> {
  const asRoot = { ...connection, url, token: rootToken };
  // The put makes a revision that is certainly not compacted yet.
  const response = await callOnce(asRoot, "kv/put", { key: btoa("compaction") });
  const { revision } = revisionSchema.parse(response).header;
  await callOnce(asRoot, "kv/compaction", { revision, physical: true });
}
