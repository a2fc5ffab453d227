/**
 * Transactions that effects have signed. They are recorded before they are sent, so the next leader sends them again.
 *
 * Invariant: on one chain, a service's wallet never uses a nonce for two effects, or for two transactions (`nth`) of one effect.
 */
import { prefixInterval, toBytes } from "../store/bytes.ts";
import { type Keyspace, versionAt } from "../store/keyspace.ts";
import { fromUtf8, toUtf8 } from "../store/utf8.ts";
import type { Draft } from "./draft.ts";
import { refuse } from "./refusal.ts";

/** The signed versions of one transaction: more than one if it was replaced at a higher price. */
export type SignedVersions = readonly { readonly nonce: number }[];

/** The chain's id; null for the membership contract's chain. */
export type ChainId = number | null;

const listKey = (id: string, nth: number, chain: ChainId) =>
  toBytes(`service/sent/${id}/${nth}${suffix(chain)}`);
const nonceKey = (service: string, chain: ChainId) =>
  toBytes(`service/nonce/${service}${suffix(chain)}`);
const suffix = (chain: ChainId) => (chain === null ? "" : `/${chain}`);

export type PendingTransaction = {
  readonly id: string;
  readonly nth: number;
  readonly signed: SignedVersions;
  readonly chain: ChainId;
};

/** @returns the recorded transaction: another one than `signed`, if two attempts ran at a time */
export function recordTransaction(
  draft: Draft,
  service: string,
  { id, nth, signed, chain }: PendingTransaction,
): SignedVersions {
  const stored = draft.get("system", listKey(id, nth, chain))?.value ?? null;
  const before = stored === null ? null : (JSON.parse(fromUtf8(stored) ?? "") as SignedVersions);
  const [first] = signed;
  if (first === undefined) return before ?? [];
  if (before !== null) {
    const isReplacement = signed.length > before.length && first.nonce === before[0]?.nonce;
    if (!isReplacement) return before;
  } else {
    const last = draft.get("system", nonceKey(service, chain))?.value ?? "-1";
    if (first.nonce <= Number(last)) refuse(409, "nonce.taken", { next: Number(last) + 1 });
    draft.put("system", nonceKey(service, chain), toBytes(String(first.nonce)));
  }
  draft.put("system", listKey(id, nth, chain), toBytes(toUtf8(JSON.stringify(signed))));
  return signed;
}

/** Deletes the records together with their effect. */
export function deleteTransactions(draft: Draft, id: string): void {
  draft.delete("system", prefixInterval(toBytes(`service/sent/${id}/`)));
}

/** The lowest nonce above all that are recorded for the service's wallet on that chain. */
export function nextNonce(
  system: Keyspace,
  revision: number,
  { service, chain }: { readonly service: string; readonly chain: ChainId },
): number {
  return Number(versionAt(system, nonceKey(service, chain), revision)?.value ?? "-1") + 1;
}
