/** Saves a cluster's keys to a file, or restores them from one. */
import { exitCodes, type Result, UsageError } from "../../lib/command.ts";
import { complain } from "../../lib/terminal.ts";
import { findMembers } from "../../target/find.ts";
import { namedMembers } from "../../target/options.ts";
import { parseVerifyOptions } from "../verify/cli.ts";
import { judge } from "../verify/main.ts";
import { parseStoreOptions, type StoreOptions, type Task } from "./cli.ts";
import { isDirectory, readDirectory } from "./directory.ts";
import { type Access, type Etcd, type Member, openEtcd } from "./etcd.ts";
import { readSaved, type Saved, writeSaved } from "./file.ts";
import { type FormerCounter, restoreCounter } from "./formerCounter.ts";
import { countLeftOut, keysText, type LeftOut, leftOutLines } from "./leftOut.ts";
import { restoreKeys } from "./restore.ts";
import { chooseKeys, isAskedFor, readKeys } from "./save.ts";

/** etcd's API cannot write guarded keys, so a saved file is no backup of them. */
const notRestored =
  "Keys that only their service writes, such as those of jobs and events, can be saved, but not restored.";

type Of<Kind extends Task["kind"]> = Extract<Task, { readonly kind: Kind }>;

export async function main(args: readonly string[]): Promise<Result> {
  const { task, ...options } = parseStoreOptions(args);
  if (task.file === "-" && task.kind === "save" && args.includes("--json")) {
    throw new UsageError("the standard output cannot have both: expected a file, or no --json");
  }
  if (task.kind === "save" && task.from !== undefined) {
    const { counter, ...stored } = readDirectory(task.from, task.acceptLoss);
    if (counter !== null) {
      throw new UsageError(
        `${task.from} holds a counter of the first release, and no keys: expected \`dstack-cluster store restore ${task.from}\`, which carries it into a new cluster`,
      );
    }
    return await save(chooseKeys(stored, task.prefix), task);
  }
  // Read this first: if it cannot be used, no cluster is needed.
  const stored =
    task.kind === "restore" && isDirectory(task.file)
      ? readDirectory(task.file, task.acceptLoss)
      : null;
  if (stored !== null) complain(`${stored.directory} reaches to revision ${stored.revision}`);
  const etcd = await openEtcd(await accessOf(options));
  try {
    if (task.kind === "save") return await save(await readKeys(etcd, task.prefix), task);
    if (stored !== null && stored.counter !== null)
      return await restoreFormer(etcd, stored.counter);
    return await restore(etcd, task, stored?.keys ?? (await readSaved(task.file)));
  } finally {
    etcd.close();
  }
}

async function restoreFormer(etcd: Etcd, counter: FormerCounter): Promise<Result> {
  await restoreCounter(etcd, counter);
  const { count, keys } = counter;
  const text = `the counter stands at ${count}, and ${keys.length} idempotency keys have the answers they had`;
  return {
    exitCode: exitCodes.done,
    document: { counter: count, idempotencyKeys: keys.length },
    text,
  };
}

type Chosen = Parameters<typeof writeSaved>[1] & { readonly leftOut: LeftOut };

async function save(
  { revision, keys, leftOut }: Chosen,
  { file }: Pick<Of<"save">, "file">,
): Promise<Result> {
  const count = await writeSaved(file, { revision, keys });
  const document = {
    file,
    revision,
    keys: count,
    serviceKeysLeftOut: Object.fromEntries(leftOut),
  };
  const saved = `${keysText(count)} of revision ${revision}`;
  const where = `${count === 1 ? "is" : "are"} in ${file}, unencrypted`;
  const lines = leftOutLines(leftOut, "To save them, run this again with another file and");
  const rest = lines.length === 0 ? [] : [...lines, notRestored];
  if (file !== "-") {
    const text = [`${saved} ${where}`, ...rest].join("\n");
    return { exitCode: exitCodes.done, document, text };
  }
  complain([saved, ...rest].join("\n"));
  return { exitCode: exitCodes.done, document };
}

async function restore(
  etcd: Etcd,
  { prefix, others, leased }: Of<"restore">,
  inFile: readonly Saved[],
): Promise<Result> {
  const all = inFile.filter(({ key }) => isAskedFor(key, prefix));
  const saved = leased ? all : all.filter(({ lease }) => lease === undefined);
  const { put, there, kept } = await restoreKeys(etcd, saved, others);
  const leftOut = all.length - saved.length;
  const ofServices: LeftOut = new Map();
  if (prefix === "") {
    for (const { key } of inFile) if (!isAskedFor(key, prefix)) countLeftOut(ofServices, key);
  }
  const parts = [`${keysText(put)} ${put === 1 ? "was" : "were"} put`];
  if (there > 0) parts.push(`${there} were there already`);
  if (leftOut > 0) parts.push(`${leftOut} had leases, and were left out (--leased)`);
  if (kept.length > 0) parts.push(`${kept.length} hold other values, and stayed:`);
  const rest = leftOutLines(ofServices, "To restore them, run this again with");
  const text = [parts.join("; "), ...kept, ...rest].join("\n");
  const document = {
    put,
    there,
    leftOut,
    kept,
    serviceKeysLeftOut: Object.fromEntries(ofServices),
  };
  return { exitCode: exitCodes.done, document, text };
}

async function accessOf(options: Omit<StoreOptions, "task">): Promise<Access> {
  const { url: _url, cluster: _cluster, user, dataDir, ...rest } = options;
  const { ETCDCTL_PASSWORD: password } = process.env;
  if (user !== undefined && password === undefined) {
    throw new UsageError(`--user ${user}: expected the password in ETCDCTL_PASSWORD`);
  }
  const urls = await findMembers(options);
  const isLocal = namedMembers(options) === undefined;
  const [first, ...others] =
    isLocal && urls.some((url) => url.startsWith("https:"))
      ? await findVerified(urls, dataDir)
      : urls.map((url) => ({ url, pin: isLocal ? null : (rest.pin ?? null) }));
  if (first === undefined) {
    throw new Error(`no member passes \`dstack-cluster verify --root dev\`: ${urls.join(", ")}`);
  }
  return {
    ...rest,
    ...first,
    others,
    user: user === undefined ? null : { name: user, password: password ?? "" },
  };
}

/** The local cluster's members that pass `verify`, with their TLS keys. A node has another key after each start. */
async function findVerified(urls: readonly string[], dataDir: string): Promise<readonly Member[]> {
  const { verdict } = await judge(parseVerifyOptions(["--root", "dev", "--data-dir", dataDir]));
  return urls.flatMap((url) => {
    const member = verdict.members.find(({ endpoint, pin }) => endpoint === url && pin !== null);
    return member === undefined ? [] : [{ url, pin: member.pin }];
  });
}
