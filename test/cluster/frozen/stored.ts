/** Reads what a cluster has stored. A release's own responses are kept, and compared with those of today's members. */
import { hash } from "node:crypto";
import { type Call, type Client, call, callEtcd } from "./client.ts";

/** A frozen cluster's `stored.json`. */
export type Stored = {
  readonly revision: number;
  /** All keys at `revision`, also those of services. */
  readonly keys: Keys;
  readonly history: History;
  readonly leases: Leases;
  readonly access: Access;
  /** The responses of services' queries, by their routes. */
  readonly queries: Readonly<Record<string, unknown>>;
  /** Commands that were sent with an idempotency key. */
  readonly commands: readonly AnsweredCall[];
  /** An attested app's private keys, without their prefix. It is `null` for a release without private state. */
  readonly privateKeys: Keys | null;
  /** The log index of the last anchor. */
  readonly anchorIndex: number;
};

export type AnsweredCall = Call & { readonly response: object };
/** Each key's revisions, version, lease and value, on one line. */
export type Keys = Readonly<Record<string, string>>;
/** For each revision that is not compacted: the number of keys, and the keys that it wrote. */
type History = Readonly<Record<string, { readonly count: number; readonly written: Keys }>>;
type Leases = Readonly<Record<string, unknown>>;
type Access = Readonly<Record<string, unknown>>;

type KeyValue = {
  readonly key: string;
  readonly value?: string;
  readonly create_revision: string;
  readonly mod_revision: string;
  readonly version: string;
  readonly lease?: string;
};
type Range = {
  readonly header: { readonly revision: string };
  readonly kvs?: readonly KeyValue[];
  readonly count?: string;
};

/** A range includes the keys of services only if it names them. The sample's other keys sort after those. */
const allKeys = { key: btoa("dstack-cluster/"), range_end: btoa("\0") };
/** Longer values are recorded by their length and their hash. */
const shownLengthMax = 100;

export async function readRevision(client: Client): Promise<number> {
  return Number((await callEtcd<Range>(client, "kv/range", { key: btoa("any") })).header.revision);
}

/** @param revision 0 reads the newest one */
export async function readKeys(client: Client, revision = 0): Promise<Keys> {
  return formatKeys(await callEtcd(client, "kv/range", { ...allKeys, revision }));
}

/** @param prefix ends in a slash, and is left out of the result */
export async function readKeysBelow(client: Client, prefix: string): Promise<Keys> {
  const range = { key: btoa(prefix), range_end: btoa(`${prefix.slice(0, -1)}0`) };
  return formatKeys(await callEtcd(client, "kv/range", range), prefix);
}

/** Reads backwards from `lastRevision`, until a revision is compacted. */
export async function readHistory(client: Client, lastRevision: number): Promise<History> {
  const history: Record<string, History[string]> = {};
  for (let revision = lastRevision; revision > 0; revision -= 1) {
    const request = { ...allKeys, revision, min_mod_revision: revision };
    try {
      const range = await callEtcd<Range>(client, "kv/range", request);
      history[revision] = { count: Number(range.count ?? 0), written: formatKeys(range) };
    } catch (error) {
      if (String(error).includes("required revision has been compacted")) break;
      throw error;
    }
  }
  return history;
}

export async function readLeases(client: Client): Promise<Leases> {
  const { leases = [] } = await callEtcd<{ leases?: { ID: string }[] }>(client, "lease/leases");
  const result: Record<string, unknown> = {};
  for (const { ID } of leases) result[ID] = await readLease(client, ID);
  return result;
}

/** Only its app can read a lease that has private keys. */
async function readLease(client: Client, ID: string) {
  type Lease = { readonly grantedTTL: string; readonly keys?: readonly string[] };
  try {
    const lease = await callEtcd<Lease>(client, "lease/timetolive", { ID, keys: true });
    return { ttl: lease.grantedTTL, keys: (lease.keys ?? []).map(atob).toSorted() };
  } catch (error) {
    if (String(error).includes("permission denied")) return "private";
    throw error;
  }
}

/** Each user's roles, and each role's permissions. */
export async function readAccess(client: Client): Promise<Access> {
  type Lists = { users?: string[]; roles?: string[]; perm?: object[] };
  const access: Record<string, unknown> = {};
  for (const name of (await callEtcd<Lists>(client, "auth/user/list")).users ?? [])
    access[`user ${name}`] = (await callEtcd<Lists>(client, "auth/user/get", { name })).roles ?? [];
  for (const role of (await callEtcd<Lists>(client, "auth/role/list")).roles ?? [])
    access[`role ${role}`] = (await callEtcd<Lists>(client, "auth/role/get", { role })).perm ?? [];
  return access;
}

/** Only the value in the counter's response is stored data. */
export async function readQueries(client: Client, routes: readonly string[]) {
  const responses: Record<string, unknown> = {};
  for (const route of routes) {
    const response = await call<{ readonly value?: number }>(client, { route });
    responses[route] = route === "GET /counter" ? response.value : response;
  }
  return responses;
}

function formatKeys({ kvs = [] }: Range, prefix = ""): Keys {
  return Object.fromEntries(
    kvs.map(({ key, value = "", create_revision, mod_revision, version, lease = "0" }) => [
      atob(key).slice(prefix.length),
      `created ${create_revision}, modified ${mod_revision}, version ${version}, lease ${lease}: ${formatValue(value)}`,
    ]),
  );
}

function formatValue(base64: string): string {
  const value = Buffer.from(base64, "base64");
  if (value.length <= shownLengthMax) return value.toString("latin1");
  return `${value.length} bytes with the SHA-256 ${hash("sha256", value)}`;
}
