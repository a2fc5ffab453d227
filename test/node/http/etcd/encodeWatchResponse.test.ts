import { expect, test } from "vitest";
import { encodeWatchResponse } from "../../../../node/src/http/etcd/encodeWatchResponse.ts";
import { create } from "../../../../node/src/stateMachine/etcd/message.ts";
import {
  createHeader,
  keyValue,
  type WatchResponse,
  watchResponse,
} from "../../../../node/src/stateMachine/etcd/schema.ts";
import { encode } from "../../../../node/src/stateMachine/etcd/wire.ts";
import { toBytes } from "../../../../node/src/store/bytes.ts";

const kv = create(keyValue, { key: toBytes("k"), value: toBytes("v") });
const response = create(watchResponse, {
  header: createHeader(5),
  events: [{ type: "PUT", kv, prev_kv: kv }],
});

/** All values that differ from this one in a single field, at any depth. */
function listVariants(value: unknown): unknown[] {
  if (typeof value === "string") return [value === "PUT" ? "DELETE" : `${value}x`];
  if (typeof value === "number") return [value + 1];
  if (typeof value === "bigint") return [value + 1n];
  if (typeof value === "boolean") return [!value];
  if (Array.isArray(value))
    return [[], [...value, ...value], ...listVariants(value[0]).map((first) => [first])];
  return Object.entries(value as object).flatMap(([name, field]) => {
    const isMessage = typeof field === "object" && !Array.isArray(field);
    const variants = [...listVariants(field), ...(isMessage ? [null] : [])];
    return variants.map((variant) => ({ ...(value as object), [name]: variant }));
  });
}

test("a watcher never gets the previous watcher's response if any field differs", () => {
  const variants = listVariants(response) as WatchResponse[];
  expect(variants.length).toBeGreaterThan(25);
  for (const each of variants.flatMap((variant) => [response, variant]))
    expect(encodeWatchResponse(each).slice()).toEqual(encode(watchResponse, each));
});

test("an equal response is not encoded again, and other messages do not overwrite it", () => {
  const expected = encode(watchResponse, response);
  const first = encodeWatchResponse(response);
  encode(keyValue, kv);
  expect(encodeWatchResponse(structuredClone(response))).toBe(first);
  expect(first).toEqual(expected);
});
