/** The parts of a move's report that depend on how the data is copied. */
import { type Access, passwordUsers } from "./access.ts";
import type { KeyInventory } from "./keys.ts";
import type { Copy } from "./record.ts";

type Findings = { readonly copy: Copy; readonly keys: KeyInventory; readonly access: Access };

export type MethodReport = {
  /** Names the method. */
  readonly summary: string;
  /** The number of keys that are copied, without the rows of built-in services other than the counter and flags. */
  readonly keyCount: number;
  /** What to do if clients have written during the copy. */
  readonly retryStep: string;
  readonly notes: readonly string[];
  /** What stays with the old cluster. */
  readonly left: readonly string[];
};

/** The data that is not copied, by service. Services that are not listed have no data that an operator would miss. */
const uncopiedDataByService: Readonly<Record<string, string>> = {
  jobs: "The history of jobs.",
  workers: "Workers and their reputations: they register again, with no reputation.",
  content: "Files: download those that you need, and upload them to the new cluster.",
  deployments: "Deployments: deploy them again, with their secret variables.",
  events:
    "Events of your own contracts: add them as event sources in the new cluster, starting at the current block.",
};

export function describeMethod(findings: Findings, isUncopied: boolean): MethodReport {
  return findings.copy.method === "backup"
    ? describeBackup(findings)
    : describeKeyCopy(findings, isUncopied);
}

function describeBackup({ copy, keys }: Findings): MethodReport {
  return {
    summary:
      "Method: backup and restore, which also brings passwords, leases, idempotency keys, uploaded files, and all services' tables and timers.",
    keyCount: keys.carried.length + keys.leased.length,
    retryStep:
      "Stop its clients. The new cluster refuses its own clients until a run has replaced the unfinished copy. If the writes cannot be stopped, accept their loss with `backup FILE` and `restore FILE --start-over`.",
    notes: [
      ...copy.restoreNotes,
      "Until you stop the old cluster, both clusters run the same timers, schedules and deployments.",
      "New revisions and services' indexes go on far above the old ones, and watchers have to list again. Terms and log indexes restart from the beginning.",
    ],
    left: ["Membership tokens, the coins in the nodes' wallets, and the log with its receipts."],
  };
}

function describeKeyCopy({ copy, keys, access }: Findings, isUncopied: boolean): MethodReport {
  const { fallback } = copy;
  const users = passwordUsers(access);
  const reason = fallback?.reason ?? "an earlier release of this command made the copy";
  const remedy = fallback?.remedy ?? "run this release of the command";
  const restart = isUncopied ? "" : "start another new cluster, and ";
  const notes = [
    `For a complete move, with passwords, leases, jobs, workers, files and timers, ${restart}${remedy}.`,
    users.length > 0 &&
      `Passwords are not copied. Run \`etcdctl user passwd\` for each user that had one: ${users.join(", ")}.`,
    "Revisions, terms and indexes restart from the beginning: reset whatever compares fencing tokens.",
  ];
  return {
    summary: `Method: a copy of only keys, users and roles, because ${reason}.`,
    keyCount: keys.carried.length,
    retryStep: "Stop its clients, and add --overwrite.",
    notes: notes.filter((note) => note !== false),
    left: [
      "Membership tokens, the coins in the nodes' wallets, the log with its receipts, idempotency keys, and services' timers.",
      ...(keys.leased.length > 0
        ? [`Keys with leases, such as locks: ${keys.leased.length}.`]
        : []),
      ...[...keys.services].flatMap((service) => uncopiedDataByService[service] ?? []),
    ],
  };
}
