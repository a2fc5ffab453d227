/** Reads what clients have written to a cluster, so that a move can tell whether they still write to the old one. */
import { createHash } from "node:crypto";
import { prefixInterval, toBytes } from "../../node/src/store/bytes.ts";
import type { Etcd } from "../store/etcd.ts";
import { base64 } from "../store/file.ts";
import { servicesPrefix } from "../store/leftOut.ts";
import { type Access, readAccess } from "./access.ts";
import type { Cluster } from "./cluster.ts";
import { changedKeys, decodeKey, type KeyInventory, readCarried, readCarriedAt } from "./keys.ts";

export type Content = {
  readonly keys: KeyInventory;
  readonly access: Access;
  /** A hash of the carried keys, the users and the roles. Records of finished moves contain it, so it must not change. */
  readonly digest: string;
};

/** The keys that were written. The list is empty if only users or roles have changed; null means that nothing has. */
export type LateKeys = readonly string[] | null;

type Row = { readonly key: string; readonly value?: string };

export const noContent = toContent(
  { carried: [], hash: createHash("sha256"), leased: [], revision: "0", services: new Set() },
  { grants: [], roles: [], users: [] },
);

/** The members change and delete rows of these tables by themselves, but only clients add rows. */
const requestTables = [
  "content/files",
  "deployments/deployments",
  "jobs/schedules",
  "workers/workers",
];
/** Maximum number of new rows that are read from one table. */
const rowsMax = 1_000;

export async function readContent(cluster: Cluster): Promise<Content> {
  return toContent(...(await Promise.all([readCarried(cluster.etcd), readAccess(cluster)])));
}

/**
 * Returns the content with the keys of another revision. Users and roles have no history.
 * @throws Error if the store has compacted that revision
 */
export async function readContentAt(
  { etcd }: Cluster,
  content: Content,
  revision: string,
): Promise<Content> {
  if (revision === content.keys.revision) return content;
  return toContent(await readCarriedAt(etcd, revision), content.access);
}

export function compareContent(copied: Content, current: Content): LateKeys {
  return copied.digest === current.digest ? null : changedKeys(copied.keys, current.keys);
}

/** Adds the jobs, schedules, files, workers and deployments that clients have created after a backup's revision. */
export async function addLateRows(
  { etcd }: Pick<Cluster, "etcd">,
  revision: string,
  lateKeys: LateKeys,
): Promise<LateKeys> {
  const isLate = { min_create_revision: Number(revision) + 1 };
  const rows: Row[] = [];
  for (const table of requestTables)
    rows.push(...(await readRows(etcd, table, { ...isLate, keys_only: true })));
  // A job does not record whether a schedule has posted it, so the creators of schedules are left out.
  const schedulers = new Set((await readRows(etcd, "jobs/schedules", {})).map(parseCreator));
  const jobs = await readRows(etcd, "jobs/jobs", isLate);
  rows.push(...jobs.filter((job) => !schedulers.has(parseCreator(job))));
  return rows.length === 0 ? lateKeys : [...(lateKeys ?? []), ...rows.map(decodeKey)];
}

async function readRows({ request }: Etcd, table: string, filter: object): Promise<readonly Row[]> {
  const { from, to } = prefixInterval(toBytes(`${servicesPrefix}${table}/`));
  const range = { key: base64(from), range_end: base64(to ?? ""), limit: rowsMax };
  const { kvs = [] } = (await request("kv/range", { ...range, ...filter })) as { kvs?: Row[] };
  return kvs;
}

function parseCreator({ value = "" }: Row): string {
  return (JSON.parse(Buffer.from(value, "base64").toString()) as { creator: string }).creator;
}

function toContent(keys: KeyInventory, access: Access): Content {
  const hash = keys.hash.copy();
  for (const { path, body } of access.grants) hash.update(JSON.stringify([path, body]));
  return { keys, access, digest: hash.digest("hex") };
}
