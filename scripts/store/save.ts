/** Reads all keys at one revision, however long that takes. */

import { prefixInterval, toBytes } from "../../node/src/store/bytes.ts";
import { toUtf8 } from "../../node/src/store/utf8.ts";
import { hasCondition } from "../clusterAccess/conditions.ts";
import type { Etcd } from "./etcd.ts";
import { base64, type SavedKey } from "./file.ts";
import { countLeftOut, type LeftOut, servicesPrefix } from "./leftOut.ts";

type KeyValue = { readonly key: string; readonly value?: string; readonly lease?: string };
type Range = {
  readonly key: string;
  readonly range_end: string;
  readonly revision?: string;
  readonly keys_only?: boolean;
};
type Page = {
  readonly header: { readonly revision: string };
  readonly kvs?: readonly KeyValue[];
  readonly more?: boolean;
};

/** Maximum number of keys per page. Even after a page of small values, the next values may have 1.5 MiB each. */
const keysMax = 200;
/** Approximate size of a page. */
const pageBytes = 2 * 1_024 * 1_024;
const nullByte = "\0";

/**
 * Whether a key begins with `prefix`. The cluster's own keys, such as its counter, belong to no application: "" leaves
 * them out, and only their own prefix includes them.
 *
 * @param key in base64
 */
export function matchesPrefix(key: string, prefix: string): boolean {
  const bytes = Buffer.from(key, "base64").toString("latin1");
  return prefix === ""
    ? !bytes.startsWith(servicesPrefix)
    : bytes.startsWith(toBytes(toUtf8(prefix)));
}

/**
 * @param prefix selects the keys; "": all but the cluster's own
 * @returns `leftOut` is complete once `keys` have been read
 */
export async function readKeys({ request }: Etcd, prefix: string) {
  const range = prefixRange(prefix);
  // All pages are read at the revision of this first read.
  const { revision } = (await readPage(request, { ...range, keys_only: true }, 1)).header;
  const leftOut: LeftOut = new Map();
  // Members skip the cluster's own keys in a range that spans them, so those are read separately. etcd does not skip them.
  const spansServiceKeys = servicesPrefix.startsWith(prefix) && prefix !== servicesPrefix;

  async function* keys(): AsyncGenerator<SavedKey> {
    for await (const saved of readRange(request, { ...range, revision })) {
      if (!spansServiceKeys || matchesPrefix(saved.key, "")) yield saved;
    }
    if (!spansServiceKeys) return;
    const serviceRange = { ...prefixRange(servicesPrefix), revision, keys_only: prefix === "" };
    for await (const saved of readRange(request, serviceRange)) {
      if (prefix === "") countLeftOut(leftOut, saved.key);
      else yield saved;
    }
  }

  return { revision, keys: keys(), leftOut };
}

function prefixRange(prefix: string): Range {
  const { from, to } = prefixInterval(toBytes(toUtf8(prefix)));
  return { key: base64(from === "" ? nullByte : from), range_end: base64(to ?? nullByte) };
}

async function* readRange(request: Etcd["request"], range: Range): AsyncGenerator<SavedKey> {
  let page = await readPage(request, range, 1);
  let limit = 16;
  for (;;) {
    let bytes = 1;
    for (const { key, value = "", lease } of page.kvs ?? []) {
      bytes += value.length;
      yield { key, value, ...(lease !== undefined && { lease }) };
    }
    const lastKeyValue = page.kvs?.at(-1);
    if (lastKeyValue === undefined || page.more !== true) return;
    const keysThatFit = Math.floor((limit * pageBytes) / bytes);
    limit = Math.min(Math.max(keysThatFit, 1), limit * 2, keysMax);
    const nextKey = Buffer.concat([Buffer.from(lastKeyValue.key, "base64"), Buffer.alloc(1)]);
    page = await readPage(request, { ...range, key: nextKey.toString("base64") }, limit);
  }
}

async function readPage(request: Etcd["request"], range: Range, limit: number): Promise<Page> {
  try {
    return (await request("kv/range", { ...range, limit })) as unknown as Page;
  } catch (error) {
    if (hasCondition(error, "compacted")) {
      const advice = "run this again, and pause any compaction if it happens again";
      throw new Error(`the store was compacted while its keys were read; ${advice}`, {
        cause: error,
      });
    }
    if (limit === 1 || !hasCondition(error, "rangeTooLarge")) throw error;
    return await readPage(request, range, Math.ceil(limit / 4));
  }
}
