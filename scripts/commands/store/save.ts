/** Reads all keys at one revision, however long that takes. */
import { bytesOf, startingWith } from "../../../node/src/store/bytes.ts";
import { toUtf8 } from "../../../node/src/store/utf8.ts";
import type { Stored } from "./directory.ts";
import type { Etcd } from "./etcd.ts";
import type { Saved } from "./file.ts";
import { countLeftOut, type LeftOut, servicesPrefix } from "./leftOut.ts";

type KeyValue = { readonly key: string; readonly value?: string; readonly lease?: string };
type Page = {
  readonly header: { readonly revision: string };
  readonly kvs?: readonly KeyValue[];
  readonly more?: boolean;
};

/** Even after small keys, the next ones may have 1.5 MiB each. */
const keysMax = 200;
/** Approximate size of a page. */
const pageBytes = 2 * 1_024 * 1_024;
const zero = "\0";

/**
 * Whether a key begins with `prefix`. The cluster's own keys, such as its counter, belong to no application: "" leaves
 * them out, and only their own prefix includes them.
 *
 * @param key in base64
 */
export function isAskedFor(key: string, prefix: string): boolean {
  const bytes = Buffer.from(key, "base64").toString("latin1");
  return prefix === ""
    ? !bytes.startsWith(servicesPrefix)
    : bytes.startsWith(bytesOf(toUtf8(prefix)));
}

/**
 * @param prefix selects the keys; "": all but the cluster's own
 * @returns `leftOut` is complete once `keys` have been read
 */
export async function readKeys({ ask }: Etcd, prefix: string) {
  const { from, to } = startingWith(bytesOf(toUtf8(prefix)));
  const range_end = base64(to ?? zero);
  const read = async (key: string, limit: number, revision: string): Promise<Page> => {
    try {
      return (await ask("kv/range", { key, range_end, limit, revision })) as unknown as Page;
    } catch (error) {
      if (limit === 1 || !String(error).includes("too large")) throw error;
      return await read(key, Math.ceil(limit / 4), revision);
    }
  };
  const firstKey = base64(from === "" ? zero : from);
  // All other pages are read at the revision of this one.
  const first = await read(firstKey, 1, "0");
  const { revision } = first.header;
  const leftOut: LeftOut = new Map();

  async function* keys(): AsyncGenerator<Saved> {
    let page = first;
    let limit = 16;
    for (;;) {
      let bytes = 1;
      for (const { key, value = "", lease } of page.kvs ?? []) {
        bytes += value.length;
        if (isAskedFor(key, prefix)) yield { key, value, ...(lease !== undefined && { lease }) };
        else countLeftOut(leftOut, key);
      }
      const last = page.kvs?.at(-1);
      if (last === undefined || page.more !== true) return;
      const fitting = Math.floor((limit * pageBytes) / bytes);
      limit = Math.min(Math.max(fitting, 1), limit * 2, keysMax);
      const after = Buffer.concat([Buffer.from(last.key, "base64"), Buffer.alloc(1)]);
      page = await read(after.toString("base64"), limit, revision);
    }
  }

  return { revision, keys: keys(), leftOut };
}

/** Takes keys from a data directory, by the same rules. */
export function chooseKeys(
  { revision, keys: all }: Pick<Stored, "revision" | "keys">,
  prefix: string,
) {
  const leftOut: LeftOut = new Map();
  const keys = all.filter(({ key }) => isAskedFor(key, prefix));
  if (prefix === "") {
    for (const { key } of all) if (!isAskedFor(key, prefix)) countLeftOut(leftOut, key);
  }
  return { revision, keys, leftOut };
}

function base64(bytes: string): string {
  return Buffer.from(bytes, "latin1").toString("base64");
}
