/**
 * Pages of rows, and their cursors.
 *
 * A cursor is the key of a page's last row, so it survives all changes of rows. That key has the row's id and indexed
 * values, which the service may not show. With a forged one, a caller could search for hidden values. So a cursor is
 * encrypted and authenticated, under a key for its list that all members derive.
 */
import { createCipheriv, createDecipheriv, createHmac, randomBytes } from "node:crypto";
import { z } from "zod";
import { type Bytes, type Interval, toBytes } from "../store/bytes.ts";
import { keysBeyond, type Order } from "../store/findFirst.ts";
import { refuse } from "./refusal.ts";

const limit = { default: 20, max: 1_000 } as const;

/** The schema of a query string with `limit` and `cursor`. Pass its result to `page`. */
export const pageQuery = z.object({
  limit: z.coerce.number<number>().int().min(1).max(limit.max).default(limit.default),
  cursor: z.string().optional(),
});

export type Range<Bound> = {
  /** The lowest value, which is included. */
  readonly from?: Bound | undefined;
  /** The upper end, which is excluded. */
  readonly to?: Bound | undefined;
  /** By default `asc`. It does not swap `from` and `to`. */
  readonly order?: Order | undefined;
};
export type PageOptions = {
  /** From 1 to 1,000 rows; by default 20. */
  readonly limit?: number | undefined;
  /** The `next` of the previous page. */
  readonly cursor?: string | null | undefined;
};
export const pageOptionNames = ["from", "to", "order", "limit", "cursor"];
export type Page<Row> = {
  readonly rows: { readonly id: string; readonly row: Row }[];
  /** The cursor for the next page; null on the last page. */
  readonly next: string | null;
};

export type ListedRow = { readonly key: Bytes; readonly id: string; readonly row: unknown };

/** Rows in the order of some keys. */
export type List = {
  /** A cursor is valid only for lists with the same name and order. */
  readonly name: string;
  /** All keys begin with it. A cursor has only the rest. */
  readonly prefix: Bytes;
  readonly keys: Interval;
  readonly order: Order;
  /** @returns the first row of these keys in the list's order */
  findFirst(keys: Interval): ListedRow | null;
};

export function parseOrder({ order = "asc" }: Range<unknown>): Order {
  if (order === "asc" || order === "desc") return order;
  return refuse(400, "request.invalid", { detail: 'order: expected "asc" or "desc"' });
}

/** Rows may be written between two steps. @param after skips the rows up to and including this key */
export function* walkList(list: List, after: Bytes | null = null): Generator<ListedRow, void> {
  for (let last = after; ;) {
    const found = list.findFirst(
      last === null ? list.keys : keysBeyond(list.keys, last, list.order),
    );
    if (found === null) return;
    yield found;
    last = found.key;
  }
}

/** @param readSecret returns a secret that all members share */
export function readPage(
  list: List,
  { limit: rowsMax = limit.default, cursor }: PageOptions,
  readSecret: () => Uint8Array,
): Page<unknown> {
  if (!Number.isInteger(rowsMax) || rowsMax < 1 || rowsMax > limit.max)
    refuse(400, "request.invalid", { detail: `limit: expected an integer from 1 to ${limit.max}` });
  const deriveKey = () =>
    createHmac("sha256", readSecret()).update(`cursor/1/${list.order}/${list.name}`).digest();
  const after = cursor ? toBytes(list.prefix + openCursor(deriveKey(), cursor)) : null;
  const found = [...walkList(list, after).take(rowsMax + 1)];
  const last = found.length > rowsMax ? found[rowsMax - 1] : undefined;
  return {
    rows: found.slice(0, rowsMax).map(({ id, row }) => ({ id, row })),
    next: last === undefined ? null : sealCursor(deriveKey(), last.key.slice(list.prefix.length)),
  };
}

const algorithm = "aes-256-gcm";
const nonceBytes = 12;
const tagBytes = 16;
/** A cursor's length shows the length of its key only in steps of this size. */
const paddingBytes = 64;

function sealCursor(secret: Uint8Array, key: string): string {
  const nonce = randomBytes(nonceBytes);
  const cipher = createCipheriv(algorithm, secret, nonce);
  const padded = `${key}/`.padEnd(Math.ceil((key.length + 1) / paddingBytes) * paddingBytes);
  const sealed = [cipher.update(padded, "latin1"), cipher.final(), cipher.getAuthTag()];
  return Buffer.concat([nonce, ...sealed]).toString("base64url");
}

function openCursor(secret: Uint8Array, cursor: string): string {
  try {
    // From an object with a length, `Buffer.from` would fill the memory in one step that no deadline can interrupt.
    const bytes = Buffer.from(z.string().parse(cursor), "base64url");
    const nonce = bytes.subarray(0, nonceBytes);
    const decipher = createDecipheriv(algorithm, secret, nonce, { authTagLength: tagBytes });
    decipher.setAuthTag(bytes.subarray(-tagBytes));
    const padded = decipher.update(bytes.subarray(nonceBytes, -tagBytes)).toString("latin1");
    decipher.final();
    return padded.slice(0, padded.lastIndexOf("/"));
  } catch {
    const detail =
      "the cursor is damaged, or belongs to another list: expected the `next` of this list's previous page, or no cursor for the first page";
    return refuse(400, "cursor.invalid", { detail });
  }
}
