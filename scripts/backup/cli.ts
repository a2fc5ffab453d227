/** Defines and checks the options of `backup`. */
import type { Command } from "commander";
import { newCommand, UsageError } from "../lib/command.ts";
import { groupOptions, type OptionGroups } from "../lib/optionGroups.ts";
import { storeAccessFlags } from "../store/storeAccess.ts";
import {
  type BackupFileOptions,
  requireContractWithRpc,
  withBackupFileOptions,
} from "./backupOptions.ts";

export type BackupOptions = BackupFileOptions & {
  readonly check: boolean;
  readonly lastSigned: boolean;
  readonly root?: string;
  readonly saveRoster?: string;
};

const notes = `
The file has keys, leases, users, roles, idempotency keys, the tables, timers and effects of services, and uploaded
files, all at one revision that a quorum of the members has signed. Clients can keep writing meanwhile.

A member encrypts it to the age keys in its BACKUP_RECIPIENTS. Only a cluster with simulated quotes, such as a
local one, writes a backup without them, unencrypted.

With permissions on, pass \`--user root\` and set ETCDCTL_PASSWORD, or pass --token. Reach a cluster in CVMs through
\`connect\`.

With --last-signed, --rpc and --contract verify the node at --url, in place of --pin. That also works for a member of a
cluster that a recovery has ended.

--check needs no cluster and no password. If it finds a member, it also asks whether the sealed private state opens.
It reports whether a recovery could use the file, which does not change the exit code.
`;

const optionGroups: OptionGroups = {
  "Taking a backup": ["--last-signed"],
  "Checking a backup": [
    "--check",
    "--identity",
    "--rpc",
    "--contract",
    "--roster",
    "--save-roster",
    "--root",
  ],
  "Finding the cluster": ["--url", "--cluster", "--data-dir", "--compose"],
  "Signing in and TLS": storeAccessFlags,
};

export function command(): Command {
  const backup = newCommand({
    name: "backup",
    description: "Writes a cluster's whole state to one file, or checks such a file.",
    notes,
    examples: [
      ["backup today.backup", "backs up the local cluster"],
      ["backup today.backup --url URL --user root", "backs up another cluster"],
      ["backup rescue.backup --last-signed --url URL", "backs up the last surviving member"],
      ["backup --check today.backup -i key.txt", "checks it against the local cluster's contract"],
      ["backup --check FILE -i key.txt --rpc URL --contract 0x…", "against another contract"],
    ],
    exitMeanings: [
      "the file is complete, and with --check valid",
      "it is not; an incomplete backup is kept",
    ],
  })
    .argument("<file>", "a new file; with --check, a backup, or - for standard input")
    .option("--last-signed", "without a quorum: take all that one member has", false)
    .option("--check", "check the file's content and signatures instead of writing it", false)
    .option(
      "--save-roster <file>",
      "with --check: save the members, to check without the chain later",
    )
    .option(
      "--root <file>",
      "with --rpc: the root certificate of the members' quotes, as for `verify` (default: Intel's)",
    );
  withBackupFileOptions(backup, "with --check: ");
  return groupOptions(backup, optionGroups);
}

/** @throws UsageError; HelpWanted for `--help` */
export function parseBackupOptions(args: readonly string[]): BackupOptions {
  const backup = command().parse(args, { from: "user" });
  const [file = ""] = backup.args;
  const options = { file, ...backup.opts<Omit<BackupOptions, "file">>() };
  const checkOptions = ["--identity", "--roster", "--save-roster"];
  if (!options.lastSigned) checkOptions.push("--rpc", "--contract", "--root");
  const misplaced = backup.options.find(
    (option) =>
      checkOptions.includes(option.long ?? "") &&
      backup.getOptionValueSource(option.attributeName()) === "cli",
  );
  if (options.check && options.lastSigned)
    throw new UsageError("--last-signed writes a backup: leave it out with --check");
  if (options.check) requireContractWithRpc(options);
  else if (misplaced !== undefined)
    throw new UsageError(`${misplaced.long} works only with --check`);
  else if (file === "-") {
    throw new UsageError(
      "expected a file: a backup starts again if its member fails, which a pipe cannot do",
    );
  }
  return options;
}
