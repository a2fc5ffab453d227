/** Fills a store with many small keys, so that calls which read all of them take a while. */

import { manyKeys } from "../../../scripts/lab/largestCalls/largestMessages.ts";

/** The most operations that etcd accepts in a transaction. */
const putsAtOnce = 128;
const callsAtOnce = 8;
/** Some keys are attached to this lease, so that reading or ending it takes a while. */
const lease = "1";
const leasedCount = 1_000;

/** Puts the missing keys. Returns at once if the first one exists. */
export async function fillStore(url: string, keyCount: number): Promise<void> {
  const { kvs = [] } = await post(url, "kv/range", { key: encodeKey(0) });
  if (kvs.length > 0) return;
  // The lease may still exist, without any keys.
  await post(url, "lease/grant", { ID: lease, TTL: 1_000_000 }).catch(() => undefined);
  // The first key is written last, so it shows that all exist.
  let next = keyCount;
  const putBatches = async (): Promise<void> => {
    while (next > 0) {
      const to = next;
      next = Math.max(0, to - putsAtOnce);
      const success = Array.from({ length: to - next }, (_, at) => {
        const number = to - 1 - at;
        const key = encodeKey(number);
        const value = Buffer.from("many").toString("base64");
        return { request_put: { key, value, lease: number < leasedCount ? lease : "0" } };
      });
      await post(url, "kv/txn", { success });
    }
  };
  await Promise.all(Array.from({ length: callsAtOnce }, putBatches));
}

function encodeKey(number: number): string {
  return Buffer.from(`${manyKeys.from}${String(number).padStart(8, "0")}`).toString("base64");
}

async function post(
  url: string,
  path: string,
  request: object,
): Promise<{ readonly kvs?: readonly unknown[] }> {
  const body = JSON.stringify(request);
  const response = await fetch(`${url}/v3/${path}`, { method: "POST", body });
  if (!response.ok) throw new Error(`${path}: ${response.status} ${await response.text()}`);
  return (await response.json()) as { readonly kvs?: readonly unknown[] };
}
