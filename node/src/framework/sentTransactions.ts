/**
 * Transactions that effects have signed. They are recorded before they are sent, so the next leader sends them again.
 * Once their effect has finished, they are kept until their block is final (runtime/hosting/keptTransactions.ts).
 *
 * Invariant: on one chain, a service's wallet never uses a nonce for two effects, or for two transactions (`nth`) of one effect.
 */
import { type Bytes, prefixInterval, singleKey, toBytes } from "../store/bytes.ts";
import { type Keyspace, versionAt, visitKeys } from "../store/keyspace.ts";
import { fromUtf8, toUtf8 } from "../store/utf8.ts";
import type { Draft } from "./draft.ts";
import { type Duty, findStoredDuty } from "./duties.ts";
import { isGivenUp } from "./giveUp.ts";
import { refuse } from "./refusal.ts";

/**
 * The signed versions of one transaction: more than one if it was replaced at a higher price, or by an empty
 * transaction because it was given up. The empty ones come last.
 */
export type SignedVersions = readonly { readonly nonce: number; readonly isEmpty?: true }[];

export type Recorded<Versions = SignedVersions> = {
  readonly signed: Versions;
  readonly isGivenUp: boolean;
  /** See heldEffects.ts. */
  readonly isHeld?: true;
};

/** The chain's id; null for the membership contract's chain. */
export type ChainId = number | null;

const signedVersionsKey = (id: string, nth: number, chain: ChainId) =>
  toBytes(`service/sent/${id}/${nth}${chainSuffix(chain)}`);
/** These have their own key, because a mined one is not the effect's transaction. */
const emptyVersionsKey = (id: string, nth: number, chain: ChainId) =>
  toBytes(`service/sent/${id}/empty/${nth}${chainSuffix(chain)}`);
const nonceKey = (service: string, chain: ChainId, generation = 0) =>
  toBytes(
    `service/nonce/${service}${chainSuffix(chain)}${generation === 0 ? "" : `@${generation}`}`,
  );
/** The name is `ID/NTH`, with the chain's suffix. Like the nonces, these keys are restored only under the same contract. */
const keptKey = (service: string, name: string) => toBytes(`service/nonce/${service}/kept/${name}`);
const chainSuffix = (chain: ChainId) => (chain === null ? "" : `/${chain}`);

export type PendingTransaction = {
  readonly id: string;
  readonly nth: number;
  readonly signed: SignedVersions;
  readonly chain: ChainId;
  /** How many wallets the service has had before the one that signs. Each wallet has its own nonces. */
  readonly generation?: number | undefined;
};

/** @returns the recorded transaction, which can differ from `signed` if two attempts ran concurrently */
export function recordTransaction(
  draft: Draft,
  service: string,
  { id, nth, signed, chain, generation }: PendingTransaction,
): Recorded {
  const [ownKey, emptyKey] = [signedVersionsKey(id, nth, chain), emptyVersionsKey(id, nth, chain)];
  const read = (key: Bytes) =>
    parseVersions<SignedVersions[number]>(draft.get("system", key)?.value);
  const own = read(ownKey);
  // A restore onto another chain drops the transaction, but not its empty versions.
  const stored = own.length === 0 ? [] : [...own, ...read(emptyKey)];
  const recorded = { signed: stored, isGivenUp: isGivenUp(draft, id) };
  const [first] = signed;
  if (first === undefined) return recorded;
  if (stored.length > 0) {
    const isReplacement = signed.length > stored.length && first.nonce === stored[0]?.nonce;
    if (!isReplacement) return recorded;
  } else {
    if (recorded.isGivenUp) return recorded;
    const lastNonce = readLastNonce(draft, service, { chain, generation });
    if (first.nonce <= lastNonce) refuse(409, "nonce.taken", { next: lastNonce + 1 });
    draft.put("system", nonceKey(service, chain, generation), toBytes(String(first.nonce)));
  }
  const byKey = Map.groupBy(signed, ({ isEmpty }) => (isEmpty ? emptyKey : ownKey));
  for (const [key, versions] of byKey)
    draft.put("system", key, toBytes(toUtf8(JSON.stringify(versions))));
  return { ...recorded, signed: [...byKey.values()].flat() };
}

/** @returns whether the chain has mined nonces that the state lacked */
export function adoptNonces(
  draft: Draft,
  service: string,
  wallet: Pick<PendingTransaction, "chain" | "generation">,
  minedCount: number,
): boolean {
  if (minedCount <= readLastNonce(draft, service, wallet) + 1) return false;
  const key = nonceKey(service, wallet.chain, wallet.generation);
  draft.put("system", key, toBytes(String(minedCount - 1)));
  return true;
}

/** @returns -1 if the wallet has recorded no transaction on that chain */
function readLastNonce(
  draft: Draft,
  service: string,
  { chain, generation }: Pick<PendingTransaction, "chain" | "generation">,
): number {
  return Number(draft.get("system", nonceKey(service, chain, generation))?.value ?? "-1");
}

function parseVersions<Signed>(stored: Bytes | null | undefined): readonly Signed[] {
  return stored == null ? [] : JSON.parse(fromUtf8(stored) ?? "");
}

/**
 * Moves a finished effect's transactions to its service's kept ones. One with an empty version is only deleted, because
 * its effect has waited until its block was final.
 */
export function keepTransactions(draft: Draft, { service, id }: Duty): void {
  const prefix = `service/sent/${id}/`;
  const rows = new Map<string, Bytes>();
  draft.visit("system", prefixInterval(toBytes(prefix)), ({ key, value }) => {
    if (value !== null) rows.set(key.slice(prefix.length), value);
    return true;
  });
  for (const [name, value] of rows) {
    if (/^\d/.test(name) && !rows.has(`empty/${name}`))
      draft.put("system", keptKey(service, `${id}/${name}`), value);
  }
  draft.delete("system", prefixInterval(toBytes(prefix)));
}

/** @param signed null if the transaction is final */
export function updateKept(
  draft: Draft,
  service: string,
  name: string,
  signed: SignedVersions | null,
): void {
  const key = keptKey(service, name);
  if (signed === null) draft.delete("system", singleKey(key));
  else draft.put("system", key, toBytes(toUtf8(JSON.stringify(signed))));
}

/** The transactions of a service's finished effects on one chain that are not known to be final. */
export function listKept<Signed>(
  system: Keyspace,
  revision: number,
  { service, chain }: { readonly service: string; readonly chain: ChainId },
): readonly { readonly name: string; readonly signed: readonly Signed[] }[] {
  const kept: { name: string; signed: readonly Signed[] }[] = [];
  const prefix = keptKey(service, "");
  visitKeys(system, prefixInterval(prefix), revision, ({ key, value }) => {
    const name = key.slice(prefix.length);
    if (name.split("/")[2] === chain?.toString()) kept.push({ name, signed: parseVersions(value) });
    return true;
  });
  return kept;
}

/** All signed versions of a service's pending and kept transactions on one chain. */
export function listSigned<Signed>(...place: Parameters<typeof listKept>): readonly Signed[] {
  const transactions = [...listTransactions<Signed>(...place), ...listKept<Signed>(...place)];
  return transactions.flatMap(({ signed }) => signed);
}

/** The transactions of a service's pending effects on one chain, whether they are mined or not. */
export function listTransactions<Signed>(
  system: Keyspace,
  revision: number,
  { service, chain }: { readonly service: string; readonly chain: ChainId },
): readonly { readonly effect: Duty; readonly signed: readonly Signed[] }[] {
  const transactions: { effect: Duty; signed: readonly Signed[] }[] = [];
  visitKeys(system, prefixInterval(toBytes("service/sent/")), revision, ({ key, value }) => {
    const [, , id = "", nth] = key.split("/");
    if (value === null || key !== signedVersionsKey(id, Number(nth), chain)) return true;
    const effect = findStoredDuty({ kind: "effect", id }, system, revision);
    if (effect?.service !== service) return true;
    const empty = versionAt(system, emptyVersionsKey(id, Number(nth), chain), revision)?.value;
    transactions.push({ effect, signed: [value, empty].flatMap(parseVersions<Signed>) });
    return true;
  });
  return transactions;
}

/** The lowest nonce above every recorded nonce of the service's wallet on that chain. */
export function nextNonce(
  system: Keyspace,
  revision: number,
  {
    service,
    chain,
    generation,
  }: { readonly service: string } & Pick<PendingTransaction, "chain" | "generation">,
): number {
  return (
    Number(versionAt(system, nonceKey(service, chain, generation), revision)?.value ?? "-1") + 1
  );
}
