/** Writes a dataset to a store, lists it, and verifies it. */
import { create } from "../../../../node/src/stateMachine/etcd/message.ts";
import {
  putRequest,
  type RangeResponse,
  rangeRequest,
  rangeResponse,
  requestOp,
  txnRequest,
} from "../../../../node/src/stateMachine/etcd/schema.ts";
import { decode, encode } from "../../../../node/src/stateMachine/etcd/wire.ts";
import { paths } from "../load/etcd/operations.ts";
import { callMany, type Destination, openCaller } from "./caller.ts";
import { type Dataset, keyAt } from "./dataset.ts";

/** One member, as its clients see it. */
export type Endpoint = Omit<Destination, "path">;

const isSmall = ({ valueBytes }: Dataset) => valueBytes <= 1_000;
const putsPerTransaction = (dataset: Dataset) => (isSmall(dataset) ? 100 : 20);
const keysPerPage = (dataset: Dataset) => (isSmall(dataset) ? 5_000 : 500);

export const pageCount = (dataset: Dataset): number =>
  Math.ceil(dataset.keys / keysPerPage(dataset));

export function loadKeys(endpoint: Endpoint, dataset: Dataset): Promise<void> {
  const batch = putsPerTransaction(dataset);
  const work = { count: Math.ceil(dataset.keys / batch), connections: 8 };
  return callMany({ ...endpoint, path: paths.txn }, work, (caller, nth) => {
    const first = nth * batch;
    const success = Array.from({ length: Math.min(batch, dataset.keys - first) }, (_, offset) => {
      const index = dataset.loadedAt(first + offset);
      const put = create(putRequest, { key: keyAt(index), value: dataset.loadedValue(index) });
      return create(requestOp, { request_put: put });
    });
    return caller.call(encode(txnRequest, create(txnRequest, { success })));
  });
}

export function overwriteKeys(endpoint: Endpoint, dataset: Dataset): Promise<void> {
  const work = { count: dataset.overwrites, connections: 64 };
  return callMany({ ...endpoint, path: paths.put }, work, (caller, nth) => {
    const index = dataset.overwrittenAt(nth);
    const put = create(putRequest, { key: keyAt(index), value: dataset.finalValue(index) });
    return caller.call(encode(putRequest, put));
  });
}

/**
 * @returns `count` evenly spaced numbers below `total`, each from the middle of its interval; all numbers below `total`
 * if `count` is at least `total`
 */
export function spreadEvenly(count: number, total: number): readonly number[] {
  const length = Math.min(count, total);
  return Array.from({ length }, (_, nth) => Math.floor(((nth + 0.5) * total) / length));
}

/**
 * Reads pages one after another as a paging client does: from a key to the end of the range, with a limit.
 *
 * @returns the seconds spent waiting for responses, without the time to check them
 */
export async function listPages(
  endpoint: Endpoint,
  dataset: Dataset,
  pages: readonly number[],
): Promise<number> {
  using caller = openCaller({ ...endpoint, path: paths.range });
  let waitedMs = 0;
  for (const page of pages) {
    const sentMs = performance.now();
    const response = await caller.call(pageRequest(dataset, page, dataset.keys));
    waitedMs += performance.now() - sentMs;
    checkPage(dataset, page, decode(rangeResponse, response).kvs);
  }
  return waitedMs / 1_000;
}

/** @throws Error that names the first key that is missing or has a wrong value */
export function verifyPages(
  endpoint: Endpoint,
  dataset: Dataset,
  pages: readonly number[],
): Promise<void> {
  const work = { count: pages.length, connections: 4 };
  return callMany({ ...endpoint, path: paths.range }, work, async (caller, nth) => {
    const page = pages[nth] ?? 0;
    const response = await caller.call(
      pageRequest(dataset, page, (page + 1) * keysPerPage(dataset)),
    );
    checkPage(dataset, page, decode(rangeResponse, response).kvs);
  });
}

function pageRequest(dataset: Dataset, page: number, endIndex: number): Uint8Array {
  const limit = keysPerPage(dataset);
  const request = { key: keyAt(page * limit), range_end: keyAt(endIndex), limit };
  return encode(rangeRequest, create(rangeRequest, request));
}

function checkPage(dataset: Dataset, page: number, kvs: RangeResponse["kvs"]): void {
  const first = page * keysPerPage(dataset);
  const end = Math.min(first + keysPerPage(dataset), dataset.keys);
  for (let index = first; index < end; index++) {
    const [key, keyValue] = [keyAt(index), kvs[index - first]];
    if (keyValue?.key !== key) throw new Error(`the key ${key} is missing`);
    if (keyValue.value !== dataset.finalValue(index)) {
      throw new Error(`the key ${key} does not have the value that was written last`);
    }
  }
}
