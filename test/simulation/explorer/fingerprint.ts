/**
 * A number for each cluster, equal for clusters without a relevant difference. It has 53 bits: among a million
 * clusters, two are confused in one of twenty thousand runs, and then one of them is skipped.
 *
 * Times are left out: they decide when something happens, and the explorer tries everything at any time. Also left
 * out is what a replica knows of others only to choose among them, and what follows from the log.
 */
import type { Replica } from "../../../node/src/consensus/state/replica.ts";
import { type Cluster, currentLedger, type Machine } from "./cluster.ts";
import type { Bounds } from "./option.ts";

const ignoredFields: readonly (keyof Replica)[] = [
  "setup",
  "peers",
  "suspicion",
  "backoff",
  "following",
  "silentSince",
  "isolatedAwakeMs",
  "lastStateHash",
  "certification",
  "membership",
  "frontiers",
];

export function fingerprintCluster(cluster: Cluster, left: Bounds): number {
  const { machines, history, late } = cluster;
  let all = hashValue(left);
  for (const machine of machines) {
    all = addHashes(
      all,
      combineHashes(hashText(machine.boot.bootKey), fingerprintMachine(machine)),
    );
  }
  all = combineHashes(all, memoize(currentLedger(cluster), hashValue));
  all = combineHashes(all, hashValue(history.committed.at(-1)?.hash ?? null));
  if (left.permits > 0) all = combineHashes(all, hashValue(cluster.turnedSites));
  if (left.copies > 0) all = combineHashes(all, memoize(cluster.copies, hashValue));
  return late === null ? all : combineHashes(all, hashValue(late));
}

const cache = new WeakMap<object, number>();

/** Caches fingerprints, because many clusters share machines and ledgers. */
function memoize<Value extends object>(value: Value, print: (value: Value) => number): number {
  const known = cache.get(value);
  if (known !== undefined) return known;
  const made = print(value);
  cache.set(value, made);
  return made;
}

/** Equal for machines that differ only in their names. */
export function fingerprintMachine(machine: Machine): number {
  return memoize(machine, ({ replica, disk, unwritten, shown, ended }) => {
    // Only the disk is left of a boot that has ended.
    if (ended) return hashValue(disk);
    const lasting = unwritten === null ? null : disk;
    return [replica, lasting, shown].map(hashValue).reduce(combineHashes);
  });
}

function hashValue(value: unknown): number {
  switch (typeof value) {
    case "string":
      return hashText(value);
    case "number":
      return packWords(value | 0, Math.floor(value / wordSize) | 0);
    case "boolean":
      return value ? 1 : 2;
    case "object":
      return value === null ? 3 : hashObject(value);
    default:
      return 4;
  }
}

function hashObject(value: object): number {
  // The order of entries in maps and sets only shows when they were added, so it is ignored.
  if (value instanceof Map) {
    let all = 5;
    for (const [key, one] of value)
      all = addHashes(all, combineHashes(hashValue(key), hashValue(one)));
    return all;
  }
  if (value instanceof Set) {
    let all = 6;
    for (const one of value) all = addHashes(all, combineHashes(6, hashValue(one)));
    return all;
  }
  if (Array.isArray(value)) {
    let all = 7;
    for (const one of value) all = combineHashes(all, hashValue(one));
    return all;
  }
  return hashFields(value as Readonly<Record<string, unknown>>);
}

/** A hash covers everything below it: an entry and those before it, or a roster. */
function hashFields(fields: Readonly<Record<string, unknown>>): number {
  const { hash, stage } = fields;
  if (typeof hash === "string") return hashText(hash);
  // A leader that has adopted a log no longer uses the promises.
  const hasAdopted = stage === "starting" || stage === "active";
  let all = 8;
  for (const name in fields) {
    const salt = getSalt(name);
    if (salt === 0 || (hasAdopted && name === "promises")) continue;
    all = addHashes(all, combineHashes(salt, hashValue(fields[name])));
  }
  return all;
}

const salts = new Map<string, number>([
  ...ignoredFields.map((name) => [name, 0] as const),
  // Logs share these. The last hash covers the part that a log holds.
  ["sharedEntries", 0],
  // When a replica next submits an election.
  ["attempt", 0],
]);

/** Zero for fields that are left out. */
function getSalt(name: string): number {
  const known = salts.get(name);
  if (known !== undefined) return known;
  const salt = name.endsWith("Ms") ? 0 : hashText(name);
  salts.set(name, salt);
  return salt;
}

const texts = new Map<string, number>();

function hashText(text: string): number {
  const known = texts.get(text);
  if (known !== undefined) return known;
  let print = 9;
  for (let at = 0; at < text.length; at += 1) print = combineHashes(print, text.charCodeAt(at));
  texts.set(text, print);
  return print;
}

const wordSize = 2 ** 32;
const highBits = 0x1fffff;

function packWords(low: number, high: number): number {
  return (high & highBits) * wordSize + (low >>> 0);
}

function addHashes(a: number, b: number): number {
  return packWords((a >>> 0) + (b >>> 0), Math.floor(a / wordSize) + Math.floor(b / wordSize));
}

function combineHashes(a: number, b: number): number {
  const low = mixBits((a | 0) ^ mixBits(b | 0));
  const high = mixBits((a / wordSize) ^ mixBits((b / wordSize) ^ low));
  return packWords(mixBits(low ^ high), high);
}

/** MurmurHash3's final mix. The added constant keeps zero from staying zero. */
function mixBits(word: number): number {
  let bits = Math.imul((word + 0x9e3779b9) ^ (word >>> 16), 0x85ebca6b);
  bits = Math.imul(bits ^ (bits >>> 13), 0xc2b2ae35);
  return bits ^ (bits >>> 16);
}
