/** Saves a cluster's keys to a file, or restores them from a file. */

import { exitCodes, type Result, UsageError } from "../lib/command.ts";
import { printError } from "../lib/terminal.ts";
import { parseStoreOptions, type StoreOptions, type Task } from "./cli.ts";
import { isDirectory, readDirectory } from "./directory.ts";
import { type DirectoryKeys, listKeys } from "./directoryKeys.ts";
import type { Etcd } from "./etcd.ts";
import { readSaved, writeSaved } from "./file.ts";
import { formatKeyCount, formatLeftOut, type LeftOut } from "./leftOut.ts";
import { type LegacyCounter, restoreCounter } from "./legacyCounter.ts";
import { withStore } from "./openStore.ts";
import { type RestoreResult, restoreKeys } from "./restore.ts";
import { readKeys } from "./save.ts";
import { createSelection, type Selection } from "./selection.ts";

/** etcd's API cannot write guarded keys, so a saved file is not a backup of those keys. */
const guardedKeysNote =
  "A cluster that has run a service restores only those of its tables that are declared with `guarded: false`.";
const usersNote =
  "Users, roles, leases and private state are not saved. `dstack-cluster backup` saves everything.";

type TaskOfKind<Kind extends Task["kind"]> = Extract<Task, { readonly kind: Kind }>;

export async function main(args: readonly string[]): Promise<Result> {
  const { task, ...options } = parseStoreOptions(args);
  if (task.file === "-" && task.kind === "save" && args.includes("--json")) {
    throw new UsageError(
      "the keys and --json cannot both go to standard output: name a file, or leave out --json",
    );
  }
  if (task.kind === "save" && task.from !== undefined) {
    return await saveDirectory(task.from, task);
  }
  if (task.kind === "restore" && isDirectory(task.file)) {
    return await restoreDirectory(task, options);
  }
  return await withStore(options, async (etcd) =>
    task.kind === "save"
      ? await save(await readKeys(etcd, task.prefix), task)
      : await restoreFile(etcd, task),
  );
}

async function saveDirectory(from: string, task: TaskOfKind<"save">): Promise<Result> {
  const stored = readDirectory(from, task.acceptLoss);
  if (stored.counter !== null) {
    throw new UsageError(
      `${from} holds a counter of the first release, and no keys: expected \`dstack-cluster store restore ${from}\`, which copies it into a new cluster`,
    );
  }
  const selection = createSelection(task.prefix, true);
  const keys = listKeys(stored, selection, task.acceptLoss);
  const leftOut = selection.counts.servicesLeftOut;
  return withDamagedKeys(await save({ revision: stored.revision, keys, leftOut }, task), keys);
}

/** Reads the directory before it connects, so that an unusable directory is reported even without a cluster. */
async function restoreDirectory(
  task: TaskOfKind<"restore">,
  options: Omit<StoreOptions, "task">,
): Promise<Result> {
  const stored = readDirectory(task.file, task.acceptLoss);
  const { directory, revision, counter } = stored;
  printError(`${directory} contains data up to revision ${revision}`);
  if (counter !== null)
    return await withStore(options, (etcd) => restoreLegacyCounter(etcd, counter));
  const selection = createSelection(task.prefix, task.leased);
  const keys = listKeys(stored, selection, task.acceptLoss);
  const restored = await withStore(options, async (etcd) =>
    describeRestored(await restoreKeys(etcd, keys, task.onConflict), selection),
  );
  return withDamagedKeys(restored, keys);
}

function withDamagedKeys(result: Result, { damaged }: DirectoryKeys): Result {
  return damaged.length === 0 ? result : { ...result, document: { ...result.document, damaged } };
}

async function restoreFile(etcd: Etcd, task: TaskOfKind<"restore">): Promise<Result> {
  const selection = createSelection(task.prefix, task.leased);
  const file = await readSaved(task.file, selection.count);
  const keys = {
    length: selection.counts.included,
    async *[Symbol.asyncIterator]() {
      for await (const saved of file.keys) if (selection.includes(saved)) yield saved;
    },
  };
  try {
    return describeRestored(await restoreKeys(etcd, keys, task.onConflict), selection);
  } finally {
    await file.close();
  }
}

async function restoreLegacyCounter(etcd: Etcd, counter: LegacyCounter): Promise<Result> {
  await restoreCounter(etcd, counter);
  const { count, keys } = counter;
  const text = `the counter is at ${count}, and ${keys.length} idempotency keys keep their responses`;
  return {
    exitCode: exitCodes.success,
    document: { counter: count, idempotencyKeys: keys.length },
    text,
  };
}

type SelectedKeys = Parameters<typeof writeSaved>[1] & { readonly leftOut: LeftOut };

async function save(
  { revision, keys, leftOut }: SelectedKeys,
  { file }: Pick<TaskOfKind<"save">, "file">,
): Promise<Result> {
  const count = await writeSaved(file, { revision, keys });
  const document = {
    file,
    revision,
    keys: count,
    serviceKeysLeftOut: Object.fromEntries(leftOut),
  };
  const summary = `${formatKeyCount(count)} of revision ${revision}`;
  const locationText = `${count === 1 ? "is" : "are"} in ${file}, unencrypted`;
  const lines = formatLeftOut(leftOut, "To save them, run this again with another file and");
  const noteLines = [usersNote, ...(lines.length === 0 ? [] : [...lines, guardedKeysNote])];
  if (file !== "-") {
    const text = [`${summary} ${locationText}`, ...noteLines].join("\n");
    return { exitCode: exitCodes.success, document, text };
  }
  printError([summary, ...noteLines].join("\n"));
  return { exitCode: exitCodes.success, document };
}

function describeRestored({ put, there, kept }: RestoreResult, { counts }: Selection): Result {
  const { leasedLeftOut: leftOut, servicesLeftOut: serviceKeys } = counts;
  const clauses = [`${formatKeyCount(put)} ${put === 1 ? "was" : "were"} put`];
  if (there > 0) clauses.push(`${there} already existed`);
  if (leftOut > 0) clauses.push(`${leftOut} had leases, and were left out (--leased)`);
  if (kept.length > 0) clauses.push(`${kept.length} have different values, and were kept:`);
  const noteLines = formatLeftOut(serviceKeys, "To restore them, run this again with");
  const text = [clauses.join("; "), ...kept, ...noteLines].join("\n");
  const document = {
    put,
    there,
    leftOut,
    kept,
    serviceKeysLeftOut: Object.fromEntries(serviceKeys),
  };
  return { exitCode: exitCodes.success, document, text };
}
