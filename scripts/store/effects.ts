/** `effects`: lists the services' wallets and pending effects, or gives up or releases an effect's transactions. */

import { type Command, Option } from "commander";
import * as Value from "ox/Value";
import { z } from "zod";
import { withClusterOptions } from "../clusterAccess/options.ts";
import { columns } from "../lib/columns.ts";
import { exitCodes, newCommand, type Result } from "../lib/command.ts";
import { formatDuration } from "../lib/duration.ts";
import type { Etcd } from "./etcd.ts";
import { withStore } from "./openStore.ts";
import { type StoreAccessOptions, withStoreAccessOptions } from "./storeAccess.ts";

const effectSchema = z.looseObject({
  service: z.string(),
  name: z.string(),
  id: z.string(),
  failures: z.number(),
  ageMs: z.number(),
  lastError: z.string().nullable(),
  isGivenUp: z.boolean().optional(),
  isHeld: z.boolean().optional(),
});
const walletSchema = z.looseObject({
  service: z.string(),
  address: z.string(),
  balance: z.string().regex(/^\d+$/).nullable(),
  pending: z.array(z.looseObject({ nonce: z.number(), hash: z.string(), ageMs: z.number() })),
});
const reportSchema = z.object({ effects: z.array(effectSchema), wallets: z.array(walletSchema) });

type ParsedOptions = StoreAccessOptions & { readonly giveUp?: string; readonly release?: string };

const notes = `
--give-up works only for an effect that its service has declared with mayGiveUp: "root". A transaction that was already
sent may still be mined. The effect learns whether it was.

After a recovery or a rollback, payments that may have been made already are held. Compare them with the wallet's
transactions on the chain, and --release those that were not paid. Drop the others. Release the service to let new ones through.
A local cluster that has restored another cluster's backup holds all effects, until you release their service.

To delete all pending effects of a service, such as those of a dead webhook, use \`shares services/NAME --drop effects\`.

With permissions on, pass \`--user root\` and set ETCDCTL_PASSWORD, or pass --token.
`;

export function command(): Command {
  const effects = newCommand({
    name: "effects",
    description:
      "Lists each service's wallet with its address and balance, and the pending effects with their last errors.",
    notes,
    examples: [
      ["effects", "lists those of the local cluster"],
      ["effects --give-up ID", "gives up the transactions of that effect"],
    ],
    exitMeanings: ["listed, or requested", "refused, or no member responded"],
  })
    .option("--give-up <id>", "give up this effect's transactions that are not mined yet")
    .addOption(
      new Option(
        "--release <target>",
        "run the held effect with this id, or let this service go on",
      ).conflicts("giveUp"),
    );
  return withStoreAccessOptions(withClusterOptions(effects));
}

export async function main(args: readonly string[]): Promise<Result> {
  const parsed = command().parse(args, { from: "user" });
  const { giveUp: id, release: target, ...options } = parsed.opts<ParsedOptions>();
  if (target !== undefined) return await withStore(options, (etcd) => release(etcd, target));
  return await withStore(options, (etcd) => (id === undefined ? list(etcd) : giveUp(etcd, id)));
}

async function giveUp(etcd: Etcd, id: string): Promise<Result> {
  const document = await etcd.call("/@cluster/effects/give-up", { body: { id } });
  const text = `Requested. The effect ${id} learns the outcome at its next attempt, and then leaves the list.`;
  return { exitCode: exitCodes.success, document, text };
}

async function release(etcd: Etcd, target: string): Promise<Result> {
  const document = await etcd.call("/@cluster/effects/release", { body: { target } });
  const text = `Released ${target}. That takes effect at the next attempt, within a minute. \`effects\` lists what is still held.`;
  return { exitCode: exitCodes.success, document, text };
}

async function list(etcd: Etcd): Promise<Result> {
  const response = await etcd.call("/@cluster/effects", { method: "GET", body: {} });
  const document = reportSchema.parse(response);
  const { wallets, effects } = document;
  const tables = [
    formatTable(
      ["service", "wallet", "balance"],
      wallets.map(toWalletRow),
      "No service has a wallet.",
    ),
    formatTable(
      ["service", "nonce", "pending transaction", "age"],
      wallets.flatMap(toTransactionRows),
      "No transaction is pending.",
    ),
    formatTable(
      ["service", "effect", "id", "age", "failures", "last error"],
      effects.map(toEffectRow),
      "No effect is pending.",
    ),
  ];
  return { exitCode: exitCodes.success, document, text: tables.join("\n\n") };
}

type Wallet = z.infer<typeof walletSchema>;

function toWalletRow({ service, address, balance }: Wallet): readonly string[] {
  const coins = balance === null ? "unknown" : `${Value.formatEther(BigInt(balance))} ETH`;
  return [service, address, coins];
}

function toTransactionRows({ service, pending }: Wallet): readonly (readonly string[])[] {
  return pending.map(({ nonce, hash, ageMs }) => [
    service,
    String(nonce),
    hash,
    formatDuration(ageMs / 1_000),
  ]);
}

function toEffectRow(effect: z.infer<typeof effectSchema>): readonly string[] {
  const { service, name, id, ageMs, failures, lastError } = effect;
  const state =
    effect.isGivenUp && !effect.isHeld ? "given up at its next attempt" : (lastError ?? "-");
  return [service, name, id, formatDuration(ageMs / 1_000), String(failures), state];
}

function formatTable(
  header: readonly string[],
  rows: readonly (readonly string[])[],
  ifEmpty: string,
): string {
  return rows.length === 0 ? ifEmpty : columns([header, ...rows]).join("\n");
}
