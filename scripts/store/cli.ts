/** Defines and checks the options of `store`. */
import { type Command, Option } from "commander";
import { withClusterOptions } from "../clusterAccess/options.ts";
import { newCommand } from "../lib/command.ts";
import type { ConflictPolicy } from "./restore.ts";
import { type StoreAccessOptions, withStoreAccessOptions } from "./storeAccess.ts";

export type Task =
  | {
      readonly kind: "save";
      readonly file: string;
      readonly prefix: string;
      /** A data directory to read instead of a cluster. */
      readonly from?: string;
      readonly acceptLoss: boolean;
    }
  | {
      readonly kind: "restore";
      readonly file: string;
      readonly prefix: string;
      /** What to do with existing keys that have different values. */
      readonly onConflict: ConflictPolicy;
      readonly leased: boolean;
      readonly acceptLoss: boolean;
    };

export type StoreOptions = StoreAccessOptions & { readonly task: Task };

const notes = `
These commands copy keys. For a complete backup, use \`dstack-cluster backup\` and \`dstack-cluster restore\`, which also
reads snapshots of etcd.

The file holds all values unencrypted, each key on a line of its own as JSON; only you may read it. To keep it,
encrypt it: - is the standard output or input, for gpg, age and the like.

Only keys are saved, not users, roles or leases. Keys with leases, such as locks, depend on a client that
keeps them alive, so \`restore\` skips them. --leased restores them, without their leases.

Keys below dstack-cluster/ hold the data of services. Both commands leave them out, and say so, unless --prefix
names them: \`store save desks.jsonl --prefix dstack-cluster/desks/\`, and \`store restore\` with the same --prefix.
A table can be restored only if it is declared with \`guarded: false\`, or if the cluster has never run its service.

For a cluster that lost most of its machines, both can also read a surviving member's disk. If a folder holds
several, they use the one with the longest log. If that log is damaged, they refuse, and name the file and
the last revision that can be read. A damaged value is taken from another directory in the folder; if none has
it, they refuse, and name its key.

With permissions on, pass --user and set ETCDCTL_PASSWORD, or pass --token, as \`login\` prints it.
`;

/** @throws UsageError; HelpWanted for `--help` */
export function parseStoreOptions(args: readonly string[]): StoreOptions {
  let task: Task | null = null;
  const store = command((chosen) => {
    task = chosen;
  });
  store.parse(args, { from: "user" });
  if (task === null) throw store.error("error: expected save or restore; see --help");
  return { ...store.opts<Omit<StoreOptions, "task">>(), task };
}

export function command(onTask: (task: Task) => void = () => undefined): Command {
  const store = newCommand({
    name: "store",
    description: "Saves the keys of a cluster or an etcd, and restores them to either.",
    notes,
    examples: [
      ["store save keys.jsonl", "saves the local cluster's keys"],
      ["store save keys.jsonl --url http://etcd:2379", "saves an etcd's keys"],
      ["store restore keys.jsonl --user root", "fails if existing keys have other values"],
      ["store restore keys.jsonl --keep", "keeps and lists such keys"],
      ["store save - | age -p > keys.age", "saves them encrypted"],
      ["store restore old-cluster", "restores from the disks of a lost cluster"],
    ],
    exitMeanings: ["done", "it failed; the output shows the progress"],
  });
  // No chain options: the server may be a plain etcd, which has no chain.
  withStoreAccessOptions(withClusterOptions(store, { rpc: null, contract: null }));
  store
    .command("save")
    .description("write all keys of one revision to a file")
    .argument("<file>", "a new file; - for standard output")
    .option(...prefixOption)
    .option("--from <dir>", "a stopped node's data directory, or a folder with several")
    .option(...lossOption)
    .action((file: string, options: SaveOptions) => onTask({ kind: "save", file, ...options }));
  store
    .command("restore")
    .description("write saved keys to the store; run it again to continue after a failure")
    .argument(
      "<file>",
      "a file from `save`, - for standard input, or a data directory as for `save --from`",
    )
    .option(...prefixOption)
    .option("--keep", "keep and list keys that have other values, and restore the rest", false)
    .addOption(
      new Option("--overwrite", "replace keys that have other values")
        .default(false)
        .conflicts("keep"),
    )
    .option("--leased", "also restore keys that had leases, without their leases", false)
    .option(...lossOption)
    .action((file: string, { keep, overwrite, ...options }: RestoreOptions) => {
      const onConflict = keep ? "keep" : overwrite ? "overwrite" : "refuse";
      onTask({ kind: "restore", file, onConflict, ...options });
    });
  return store;
}

type SaveOptions = {
  readonly prefix: string;
  readonly from?: string;
  readonly acceptLoss: boolean;
};

type RestoreOptions = {
  readonly acceptLoss: boolean;
  readonly prefix: string;
  readonly keep: boolean;
  readonly overwrite: boolean;
  readonly leased: boolean;
};

const prefixOption = ["--prefix <text>", "only keys with this prefix", ""] as const;
const lossOption = [
  "--accept-loss",
  "use a damaged log up to the damage, and skip damaged values",
  false,
] as const;
