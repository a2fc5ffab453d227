/**
 * Moves a cluster's data to the cluster of a new membership contract.
 *
 * Each run compares the two clusters and writes only what is missing, so an interrupted run can be repeated. The copy
 * is complete if the old cluster has not changed during the copy. A record of the completed copy is then stored in the
 * new cluster, and later runs write nothing: otherwise they would restore keys and permissions that the new cluster's
 * clients have removed since.
 */
import { z } from "zod";
import { exitCodes, type Result, UsageError } from "../../lib/command.ts";
import { printProgress } from "../../lib/terminal.ts";
import { type Access, missingGrants, readAccess } from "../../operations/move/access.ts";
import { type Cluster, isSameChain, openCluster } from "../../operations/move/cluster.ts";
import {
  requireKeysAtSource,
  requireNewerTarget,
  swappedError,
} from "../../operations/move/direction.ts";
import { findOwningTimelock, planGovernance } from "../../operations/move/governance.ts";
import {
  changedKeys,
  copyKeys,
  findAffectedKeys,
  findLosses,
  type KeyInventory,
  readCarried,
  readCarriedAt,
  recordKey,
} from "../../operations/move/keys.ts";
import { findUnsettled } from "../../operations/move/unsettled.ts";
import { type MoveOptions, parseMoveOptions } from "./cli.ts";
import { buildReport, findBlockers, type MoveFindings } from "./report.ts";

type ClusterContent = {
  readonly keys: KeyInventory;
  readonly access: Access;
  /** A hash of everything that is copied. */
  readonly digest: string;
};

/** The value that is stored under `recordKey`. */
const recordSchema = z.object({
  format: z.literal(1),
  /** The old cluster's chain id and contract. */
  from: z.string(),
  digest: z.string(),
  /** The old store's revision at the time of the copy. */
  revision: z.string(),
  /** Tables that could not be copied, because only their service can write them. */
  guarded: z.array(z.string()).readonly(),
  /** Users that existed in both clusters before the copy. */
  namesakes: z.array(z.string()).readonly(),
});
type MoveRecord = z.output<typeof recordSchema>;

export async function main(args: readonly string[]): Promise<Result> {
  const options = parseMoveOptions(args);
  const openClusters: Cluster[] = [];
  try {
    for (const side of ["from", "to"] as const)
      openClusters.push(await openCluster(options[side], side));
    const [old, next] = openClusters as [Cluster, Cluster];
    const { text, ...document } = buildReport(await move(old, next, options), options);
    const isDone = document.toDo.length === 0;
    return { exitCode: isDone ? exitCodes.success : exitCodes.failure, document, text };
  } finally {
    for (const { etcd } of openClusters) etcd.close();
  }
}

/**
 * @returns the record of an earlier run that has copied everything, or null
 * @throws UsageError if the old cluster cannot be moved to the new one
 */
async function validateClusters(
  old: Cluster,
  next: Cluster,
  sharesChain: boolean,
): Promise<MoveRecord | null> {
  if (sharesChain && old.contract === next.contract) {
    throw new UsageError(
      `both clusters have the contract ${old.contract}: expected the new cluster in --to, and --to-rpc if it is on another chain`,
    );
  }
  if ((await readRecord(old))?.from === clusterId(next)) {
    throw swappedError(`${old.url} already holds the data moved from ${next.url}`);
  }
  await requireNewerTarget(old, next, sharesChain);
  const record = await readRecord(next);
  if (record !== null && record.from !== clusterId(old)) {
    throw new UsageError(
      `${next.url} already holds the data moved from ${record.from}: expected a new cluster in --to`,
    );
  }
  return record;
}

async function move(old: Cluster, next: Cluster, options: MoveOptions): Promise<MoveFindings> {
  const sharesChain = await isSameChain(old, next);
  const record = await validateClusters(old, next, sharesChain);
  printProgress("Reading both clusters.");
  const unsettled = await findUnsettled(old);
  const { governance, missing } = await planGovernance(old, next, sharesChain);
  const [sourceContent, targetContent] = await Promise.all([readContent(old), readContent(next)]);
  const affectedKeys =
    record === null ? findAffectedKeys(targetContent.keys, sourceContent.keys) : [];
  const findings = {
    old,
    next,
    unsettled,
    governance,
    isFollowed: missing.size === 0,
    unknownTimelock: governance === null ? await findOwningTimelock(old) : null,
    keys: sourceContent.keys,
    access: sourceContent.access,
    losses: findLosses(affectedKeys, sourceContent.keys.carried),
    lateKeys: [],
    extraGrants: missingGrants(targetContent.access, sourceContent.access),
    namesakes:
      record?.namesakes ??
      targetContent.access.users.filter((name) => sourceContent.access.users.includes(name)),
    guarded: record?.guarded ?? [],
  };
  if (record !== null) {
    if (record.digest === sourceContent.digest) return { ...findings, state: "copied" };
    // If the old store no longer has that revision, compare with the new cluster, which holds the only copy of it.
    const copied = await readCarriedAt(old.etcd, record.revision).catch(() => targetContent.keys);
    return {
      ...findings,
      state: "changedAfterCopy",
      lateKeys: changedKeys(copied, sourceContent.keys),
    };
  }
  requireKeysAtSource(sourceContent.keys, targetContent.keys);
  if (findBlockers(findings, options).length > 0) return { ...findings, state: "blocked" };
  if (options.dryRun) return { ...findings, state: "ready" };

  printProgress("Copying.");
  for (const { path, body } of missingGrants(sourceContent.access, targetContent.access)) {
    await next.etcd.request(path, body);
  }
  const guarded = await copyKeys(
    next.etcd,
    { etcd: old.etcd, keys: sourceContent.keys },
    affectedKeys,
  );
  for (const [name, source] of missing) await next.put(`/api/v1/events/sources/${name}`, source);
  const losses = findLosses(affectedKeys, sourceContent.keys.carried, guarded);
  const findingsAfterCopy = { ...findings, guarded, losses, isFollowed: true };

  const { digest, keys } = await readContent(old);
  if (digest !== sourceContent.digest) {
    return {
      ...findingsAfterCopy,
      state: "changedDuringCopy",
      lateKeys: changedKeys(sourceContent.keys, keys),
    };
  }
  const { namesakes } = findings;
  await writeRecord(next, {
    from: clusterId(old),
    digest,
    revision: keys.revision,
    guarded,
    namesakes,
  });
  return { ...findingsAfterCopy, state: "copied" };
}

function clusterId({ chainId, contract }: Cluster): string {
  return `${chainId}:${contract}`;
}

async function readContent(cluster: Cluster): Promise<ClusterContent> {
  const [keys, access] = await Promise.all([readCarried(cluster.etcd), readAccess(cluster)]);
  const hash = keys.hash.copy();
  for (const { path, body } of access.grants) hash.update(JSON.stringify([path, body]));
  return { keys, access, digest: hash.digest("hex") };
}

async function readRecord({ etcd }: Cluster): Promise<MoveRecord | null> {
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

async function writeRecord({ etcd }: Cluster, record: Omit<MoveRecord, "format">): Promise<void> {
  const value = Buffer.from(JSON.stringify({ format: 1, ...record })).toString("base64");
  await etcd.request("kv/put", { key: btoa(recordKey), value });
}
