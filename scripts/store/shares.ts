/** `shares`: lists who uses the store's memory, sets an owner's share, or drops an owner's data. */

import { type Command, InvalidArgumentError, Option } from "commander";
import { z } from "zod";
import { readSize } from "../../node/src/config/sizes.ts";
import { type DropScope, dropScopes } from "../../node/src/stateMachine/owners/dropRecord.ts";
import { commonOwners, isTenant } from "../../node/src/stateMachine/owners/rowKinds.ts";
import { clusterFlags, withClusterOptions } from "../clusterAccess/options.ts";
import { columns } from "../lib/columns.ts";
import { exitCodes, newCommand, type Result, UsageError } from "../lib/command.ts";
import { groupOptions, type OptionGroups } from "../lib/optionGroups.ts";
import { formatSize } from "../lib/progress.ts";
import type { Etcd } from "./etcd.ts";
import { withStore } from "./openStore.ts";
import {
  type StoreAccessOptions,
  storeAccessFlags,
  withStoreAccessOptions,
} from "./storeAccess.ts";

type ParsedOptions = StoreAccessOptions & {
  readonly set?: number | "default";
  readonly drop?: DropScope;
  readonly yes: boolean;
};

const ownerSchema = z.looseObject({
  owner: z.string(),
  usedBytes: z.number(),
  shareBytes: z.number(),
  limit: z.number().nullable(),
  unfinishedDrop: z.string().nullable(),
  groups: z.record(z.string(), z.looseObject({ bytes: z.number() })),
});
const reportSchema = z.looseObject({
  usedBytes: z.number(),
  quotaBytes: z.number(),
  owners: z.array(ownerSchema),
});
const dropSchema = z.looseObject({ freedBytes: z.number(), keptEffects: z.number() });

const notes = `
A drop cannot be undone, and the owner's code does not learn of it. It needs a permit on the chain: see permit-drop.
With permissions off, only private data needs one.

With permissions on, pass \`--user root\` and set ETCDCTL_PASSWORD, or pass --token.
`;

const optionGroups: OptionGroups = {
  Changes: ["--set", "--drop", "--yes"],
  "Finding the cluster": clusterFlags,
  "Signing in and TLS": storeAccessFlags,
};

export function command(): Command {
  const shares = newCommand({
    name: "shares",
    description:
      "Lists how much of the store's memory each app and service uses, and how much it may use.",
    notes,
    examples: [
      ["shares", "lists those of the local cluster"],
      ["shares services/orders --set 200MiB", "changes a share"],
      ["shares services/orders --drop effects --yes", "deletes the service's pending effects"],
    ],
    exitMeanings: ["listed, or changed", "refused, or no member responded"],
  })
    .argument("[owner]", "as the list names it, such as apps/APP_ID or services/NAME", parseOwner)
    .option("--set <size>", 'set its share, such as 200MiB, or "default"', parseShare)
    .addOption(new Option("--drop <scope>", "delete its data").choices(dropScopes).conflicts("set"))
    .option("--yes", "confirm --drop", false);
  withStoreAccessOptions(withClusterOptions(shares));
  return groupOptions(shares, optionGroups);
}

export async function main(args: readonly string[]): Promise<Result> {
  const parsed = command().parse(args, { from: "user" });
  const { set, drop: scope, yes, ...options } = parsed.opts<ParsedOptions>();
  const [owner] = parsed.args;
  if (owner === undefined && (set ?? scope) !== undefined)
    throw new UsageError("expected the owner, such as services/orders");
  if (scope !== undefined && !yes)
    throw new UsageError("a drop cannot be undone: expected --yes to confirm it");
  return await withStore(options, async (etcd) => {
    if (owner !== undefined && scope !== undefined) return await drop(etcd, owner, scope);
    if (set !== undefined) {
      const body = { owner, limit: set === "default" ? null : set };
      await etcd.call("/@cluster/shares", { method: "PUT", body });
    }
    return await list(etcd, owner);
  });
}

function parseOwner(text: string): string {
  if (isTenant(text) || commonOwners.some((owner) => owner === text)) return text;
  throw new InvalidArgumentError(
    `Expected apps/APP_ID, with 40 lower-case hex digits, services/NAME, or one of ${commonOwners.join(", ")}.`,
  );
}

function parseShare(text: string): number | "default" {
  const share = text === "default" ? text : readSize(text);
  if (share !== undefined) return share;
  throw new InvalidArgumentError('Expected a size, such as 200MiB, or "default".');
}

async function drop(etcd: Etcd, owner: string, scope: DropScope): Promise<Result> {
  const response = await etcd.call("/@cluster/shares/drop", { body: { owner, scope } });
  const document = dropSchema.parse(response);
  const lines = [`Freed ${formatBytes(document.freedBytes)} of ${owner}.`];
  if (document.keptEffects > 0) {
    lines.push(
      `Effects that stay, because they have signed a transaction: ${document.keptEffects}. \`dstack-cluster effects\` shows what they wait for.`,
    );
  }
  return { exitCode: exitCodes.success, document, text: lines.join("\n") };
}

async function list(etcd: Etcd, selected: string | undefined): Promise<Result> {
  const response = await etcd.call("/@cluster/shares", { method: "GET", body: {} });
  const report = reportSchema.parse(response);
  const owners = report.owners.filter(({ owner }) => owner === (selected ?? owner));
  const header = ["owner", "used", "share", "full", "set to", "largest part"];
  const lines = [
    ...(owners.length === 0
      ? [`${selected ?? "This app"} has no data.`]
      : columns([header, ...owners.map(toRow)])),
    "",
    ...owners.flatMap(({ owner, unfinishedDrop: scope }) =>
      scope === null ? [] : `${owner} is stopped until you repeat --drop ${scope}.`,
    ),
    `The store uses ${formatBytes(report.usedBytes)} of its memory quota of ${formatBytes(report.quotaBytes)}.`,
  ];
  return { exitCode: exitCodes.success, document: { ...report, owners }, text: lines.join("\n") };
}

function toRow(report: z.infer<typeof ownerSchema>): readonly string[] {
  const { owner, usedBytes, shareBytes, limit, groups } = report;
  const parts = Object.entries(groups).filter(([group]) => group !== "other");
  const [largest = "-"] = parts.sort(([, a], [, b]) => b.bytes - a.bytes).map(([group]) => group);
  return [
    owner,
    formatBytes(usedBytes),
    formatBytes(shareBytes),
    `${Math.min(100, Math.round((100 * usedBytes) / Math.max(1, shareBytes)))} %`,
    limit === null ? "default" : formatBytes(limit),
    largest === "privateKeys" ? "private keys" : largest,
  ];
}

function formatBytes(bytes: number): string {
  return bytes < 1_000 ? `${bytes} B` : formatSize(bytes);
}
