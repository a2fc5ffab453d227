/**
 * Moves a cluster's data to the cluster of a new membership contract.
 *
 * Each run compares the two clusters and writes only what is missing, so an interrupted one can be repeated. The copy is
 * complete if the old cluster has not changed during it. The new cluster then gets a record of that, and later runs
 * write nothing: they would bring back keys and rights that its clients have removed since.
 */
import { z } from "zod";
import { exitCodes, type Result, UsageError } from "../../lib/command.ts";
import { mention } from "../../lib/terminal.ts";
import { type Access, missingGrants, readAccess } from "../../operations/move/access.ts";
import { type Cluster, isSameChain, openCluster } from "../../operations/move/cluster.ts";
import {
  requireKeysAtSource,
  requireNewerTarget,
  swapped,
} from "../../operations/move/direction.ts";
import { planGovernance, timelockBehind } from "../../operations/move/governance.ts";
import {
  changedKeys,
  concerned,
  copyKeys,
  type Keys,
  lossesOf,
  readCarried,
  readCarriedAt,
  recordKey,
} from "../../operations/move/keys.ts";
import { findUnsettled } from "../../operations/move/unsettled.ts";
import { type MoveOptions, parseMoveOptions } from "./cli.ts";
import { blockersOf, type Findings, reportOf } from "./report.ts";

type Content = {
  readonly keys: Keys;
  readonly access: Access;
  /** A hash of everything that is carried over. */
  readonly digest: string;
};

/** The value of `recordKey`. */
const recordSchema = z.object({
  format: z.literal(1),
  /** The old cluster's chain id and contract. */
  from: z.string(),
  digest: z.string(),
  /** The old store's revision at the copy. */
  revision: z.string(),
  guarded: z.array(z.string()).readonly(),
  namesakes: z.array(z.string()).readonly(),
});
type MoveRecord = z.output<typeof recordSchema>;

export async function main(args: readonly string[]): Promise<Result> {
  const options = parseMoveOptions(args);
  const opened: Cluster[] = [];
  try {
    for (const side of ["from", "to"] as const) opened.push(await openCluster(options[side], side));
    const [old, next] = opened as [Cluster, Cluster];
    const { text, ...document } = reportOf(await move(old, next, options), options);
    const isDone = document.toDo.length === 0;
    return { exitCode: isDone ? exitCodes.done : exitCodes.notDone, document, text };
  } finally {
    for (const { etcd } of opened) etcd.close();
  }
}

/**
 * @returns the record of an earlier run that has copied everything, or null
 * @throws UsageError if the one cluster cannot move to the other
 */
async function requirePair(
  old: Cluster,
  next: Cluster,
  sharesChain: boolean,
): Promise<MoveRecord | null> {
  if (sharesChain && old.contract === next.contract) {
    throw new UsageError(
      `both clusters have the contract ${old.contract}: expected the new cluster in --to, and --to-rpc if it is on another chain`,
    );
  }
  if ((await readRecord(old))?.from === idOf(next)) {
    throw swapped(`${old.url} has taken over ${next.url}`);
  }
  await requireNewerTarget(old, next, sharesChain);
  const record = await readRecord(next);
  if (record !== null && record.from !== idOf(old)) {
    throw new UsageError(
      `${next.url} has taken over ${record.from} already: expected a new cluster in --to`,
    );
  }
  return record;
}

async function move(old: Cluster, next: Cluster, options: MoveOptions): Promise<Findings> {
  const sharesChain = await isSameChain(old, next);
  const record = await requirePair(old, next, sharesChain);
  mention("Reading both clusters.");
  const unsettled = await findUnsettled(old);
  const { governance, missing } = await planGovernance(old, next, sharesChain);
  const [wanted, present] = await Promise.all([readContent(old), readContent(next)]);
  const atTarget = record === null ? concerned(present.keys, wanted.keys) : [];
  const found = {
    old,
    next,
    unsettled,
    governance,
    isFollowed: missing.size === 0,
    unknownTimelock: governance === null ? await timelockBehind(old) : null,
    keys: wanted.keys,
    access: wanted.access,
    losses: lossesOf(atTarget, wanted.keys.carried),
    lateKeys: [],
    extraGrants: missingGrants(present.access, wanted.access),
    namesakes:
      record?.namesakes ??
      present.access.users.filter((name) => wanted.access.users.includes(name)),
    guarded: record?.guarded ?? [],
  };
  if (record !== null) {
    if (record.digest === wanted.digest) return { ...found, state: "copied" };
    // If the old store has dropped that revision, the new cluster is what is left of it.
    const copied = await readCarriedAt(old.etcd, record.revision).catch(() => present.keys);
    return { ...found, state: "changedAfterCopy", lateKeys: changedKeys(copied, wanted.keys) };
  }
  requireKeysAtSource(wanted.keys, present.keys);
  if (blockersOf(found, options).length > 0) return { ...found, state: "blocked" };
  if (options.dryRun) return { ...found, state: "ready" };

  mention("Copying.");
  for (const { path, body } of missingGrants(wanted.access, present.access)) {
    await next.etcd.ask(path, body);
  }
  const guarded = await copyKeys(next.etcd, { etcd: old.etcd, keys: wanted.keys }, atTarget);
  for (const [name, source] of missing) await next.put(`/api/v1/events/sources/${name}`, source);
  const losses = lossesOf(atTarget, wanted.keys.carried, guarded);
  const done = { ...found, guarded, losses, isFollowed: true };

  const { digest, keys } = await readContent(old);
  if (digest !== wanted.digest) {
    return { ...done, state: "changedDuringCopy", lateKeys: changedKeys(wanted.keys, keys) };
  }
  const { namesakes } = found;
  await writeRecord(next, { from: idOf(old), digest, revision: keys.revision, guarded, namesakes });
  return { ...done, state: "copied" };
}

function idOf({ chainId, contract }: Cluster): string {
  return `${chainId}:${contract}`;
}

async function readContent(cluster: Cluster): Promise<Content> {
  const [keys, access] = await Promise.all([readCarried(cluster.etcd), readAccess(cluster)]);
  const hash = keys.hash.copy();
  for (const { path, body } of access.grants) hash.update(JSON.stringify([path, body]));
  return { keys, access, digest: hash.digest("hex") };
}

async function readRecord({ etcd }: Cluster): Promise<MoveRecord | null> {
  const { kvs = [] } = (await etcd.ask("kv/range", { key: btoa(recordKey) })) as {
    readonly kvs?: readonly { readonly value?: string }[];
  };
  const [held] = kvs;
  if (held === undefined) return null;
  try {
    return recordSchema.parse(JSON.parse(Buffer.from(held.value ?? "", "base64").toString()));
  } catch (cause) {
    const remedy = "expected the release that wrote it, or that key to be deleted";
    throw new UsageError(`${recordKey} in the new cluster cannot be read: ${remedy}`, { cause });
  }
}

async function writeRecord({ etcd }: Cluster, record: Omit<MoveRecord, "format">): Promise<void> {
  const value = Buffer.from(JSON.stringify({ format: 1, ...record })).toString("base64");
  await etcd.ask("kv/put", { key: btoa(recordKey), value });
}
