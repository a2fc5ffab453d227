/** Defines and checks the options of `restore`. */
import type { Command } from "commander";
import { wholeNumber } from "../lib/arguments.ts";
import { newCommand, UsageError } from "../lib/command.ts";
import { groupOptions, type OptionGroups } from "../lib/optionGroups.ts";
import { storeAccessFlags } from "../store/storeAccess.ts";
import {
  type BackupFileOptions,
  requireContractWithRpc,
  withBackupFileOptions,
} from "./backupOptions.ts";

export type RestoreOptions = BackupFileOptions & {
  readonly bumpRevision?: number;
  readonly leaseTtl?: number;
  readonly startOver: boolean;
  readonly withoutPrivate?: true;
};

const notes = `
The cluster must be new and empty, so keep clients away from it until this command has finished. It may have another
contract, on another chain. The whole file is checked for damage before anything is written, and against its state hash
before any key is used. That hash's signatures are checked against the old cluster's --contract or --roster. Only a restore
into a local cluster may leave both out.

Keys keep their revisions. New revisions begin far above them, and watchers are told to list their keys again. At the
end, the command names what could not come along.

The cluster refuses its clients until the restore is complete. If the command is interrupted, run it again: it goes on
where it stopped.

It also reads the file of \`etcdctl snapshot save\`, from this cluster or from etcd, and etcd's member/snap/db. Those have
keys, leases, roles and users, but no passwords and no signatures. If permissions were on in the old cluster, turn them
on in the new one first.

If the new cluster has permissions on, pass \`--user root\` and set ETCDCTL_PASSWORD, or pass --token.

A cluster whose owner has declared a recovery accepts only the declared backup, and needs no login for it.
`;

const optionGroups: OptionGroups = {
  "Opening and checking the file": ["--identity", "--rpc", "--contract", "--roster"],
  Restoring: ["--start-over", "--without-private", "--bump-revision", "--lease-ttl"],
  "Finding the new cluster": ["--url", "--cluster", "--data-dir", "--compose"],
  "Signing in and TLS": storeAccessFlags,
};

export function command(): Command {
  const restore = newCommand({
    name: "restore",
    description: "Fills a new cluster from a backup, or from a snapshot of etcd.",
    notes,
    examples: [
      ["restore today.backup", "into the local cluster"],
      [
        "restore FILE -i key.txt --url URL --user root --rpc URL --contract 0x…",
        "into another cluster, if the old contract's members signed it",
      ],
      ["restore etcd.db", "moves in from etcd, after `etcdctl snapshot save etcd.db`"],
    ],
    exitMeanings: ["everything is restored", "it was refused or interrupted"],
  })
    .argument("<file>", "a file from `backup` or `etcdctl snapshot save`; - for standard input")
    .option(
      "--bump-revision <count>",
      "how far new revisions begin above the backup's (default: a billion)",
      (text) => wholeNumber(text, 1, 1e12),
    )
    .option(
      "--lease-ttl <seconds>",
      "the TTL of leases that a snapshot of an earlier release lacks (default: 60)",
      (text) => wholeNumber(text, 2, 9e9),
    )
    .option("--start-over", "discard an unfinished restore, also that of another file", false)
    .option("--without-private", "leave out private state that this cluster cannot open");
  withBackupFileOptions(restore);
  return groupOptions(restore, optionGroups);
}

/** @throws UsageError; HelpWanted for `--help` */
export function parseRestoreOptions(args: readonly string[]): RestoreOptions {
  const restore = command().parse(args, { from: "user" });
  const [file = ""] = restore.args;
  const options = { file, ...restore.opts<Omit<RestoreOptions, "file">>() };
  requireContractWithRpc(options);
  return options;
}

/** @throws UsageError for an option that would change the state that the owner has declared */
export function requireRecoveryOptions({
  bumpRevision,
  leaseTtl,
  withoutPrivate,
}: RestoreOptions): void {
  const options = {
    "--bump-revision": bumpRevision,
    "--lease-ttl": leaseTtl,
    "--without-private": withoutPrivate,
  };
  const given = Object.entries(options).flatMap(([flag, value]) =>
    value === undefined ? [] : flag,
  );
  if (given.length === 0) return;
  throw new UsageError(
    `this cluster's owner has declared a recovery, which restores exactly the declared backup: leave out ${given.join(" and ")}`,
  );
}
