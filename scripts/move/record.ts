/** The record of a completed copy, which is stored in the new cluster. */
import { z } from "zod";
import { UsageError } from "../lib/command.ts";
import type { Cluster } from "./cluster.ts";
import { recordKey } from "./keys.ts";

/** The fields with a default are missing from the records of 0.2.0. */
const recordSchema = z.object({
  format: z.literal(1),
  /** The old cluster's chain id and contract. */
  from: z.string(),
  digest: z.string(),
  /** The old store's revision at the time of the copy. */
  revision: z.string(),
  /** Tables that could not be copied, because only their service can write them. */
  /** Users that existed in both clusters before the copy. */
  namesakes: z.array(z.string()).readonly(),
  method: z.enum(["backup", "keys"]).default("keys"),
  /** Why no backup was used, and what would allow one. */
  fallback: z.object({ reason: z.string(), remedy: z.string() }).nullable().default(null),
  /** What the restore has reported. */
  restoreNotes: z.array(z.string()).readonly().default([]),
});
export type MoveRecord = Readonly<Omit<z.output<typeof recordSchema>, "format">>;

/** How the data is copied, or was. */
export type Copy = Omit<MoveRecord, "from" | "digest" | "revision">;
export type Fallback = NonNullable<Copy["fallback"]>;

export function clusterId({ chainId, contract }: Cluster): string {
  return `${chainId}:${contract}`;
}

/** @throws UsageError */
export async function readRecord({ etcd }: Cluster): Promise<MoveRecord | null> {
  const { kvs = [] } = (await etcd.request("kv/range", { key: btoa(recordKey) })) as {
    readonly kvs?: readonly { readonly value?: string }[];
  };
  const [stored] = kvs;
  if (stored === undefined) return null;
  try {
    return recordSchema.parse(JSON.parse(Buffer.from(stored.value ?? "", "base64").toString()));
  } catch (cause) {
    const remedy = "expected the release that wrote it, or that key to be deleted";
    throw new UsageError(`${recordKey} in the new cluster cannot be read: ${remedy}`, { cause });
  }
}

export async function writeRecord({ etcd }: Cluster, record: MoveRecord): Promise<void> {
  const value = Buffer.from(JSON.stringify({ format: 1, ...record })).toString("base64");
  await etcd.request("kv/put", { key: btoa(recordKey), value });
}
