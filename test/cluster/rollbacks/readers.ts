/** The routes by which a client can read one number, which the tests keep in a key and in the counter. */
import { setTimeout as delay } from "node:timers/promises";
import { anyKey } from "../../../scripts/clusterAccess/tls.ts";
import { createTransport } from "../../../scripts/clusterAccess/transport.ts";

/** A member with root's token, or a sidecar. */
export type Target = { readonly url: string; readonly headers: Readonly<Record<string, string>> };
export type Reader = {
  readonly name: string;
  /** @returns null if no number was served in time */
  read(): Promise<number | null>;
};

export const key = btoa("number");
const transport = createTransport({ pin: anyKey });
const readMs = 5_000;

const routes: Readonly<Record<string, readonly [path: string, body?: object]>> = {
  range: ["/v3/kv/range", { key }],
  "serializable range": ["/v3/kv/range", { key, serializable: true }],
  transaction: ["/v3/kv/txn", { success: [{ request_range: { key, serializable: true } }] }],
  watch: ["/v3/watch", { create_request: { key, start_revision: 1 } }],
  counter: ["/counter"],
  "local counter": ["/counter?consistency=local"],
  "uncommitted counter": ["/counter?consistency=uncommitted"],
};

export function send({ url, headers }: Target, path: string, body?: object, timeoutMs = 60_000) {
  return transport.fetch(url + path, {
    headers,
    signal: AbortSignal.timeout(timeoutMs),
    ...(body && { method: "POST", body: JSON.stringify(body) }),
  });
}

export function listReaders(target: Target): readonly Reader[] {
  return Object.entries(routes).map(([name, [path, body]]) => ({
    name: `${name} at ${target.url}`,
    read: () =>
      send(target, path, body, readMs)
        .then(findNumber)
        .catch(() => null),
  }));
}

/** Keeps all readers busy during `action`, and reads once more after it. @returns all that they were served */
export async function readDuring(
  readers: readonly Reader[],
  action: () => Promise<void>,
): Promise<readonly string[]> {
  const served = new Set<string>();
  let isOver = false;
  const reading = readers.map(async ({ name, read }) => {
    for (let isLast = false; !isLast; await delay(500)) {
      isLast = isOver;
      const number = await read();
      if (number !== null) served.add(`${name}: ${number}`);
    }
  });
  await action().finally(() => {
    isOver = true;
  });
  await Promise.all(reading);
  return [...served];
}

/** A watch does not end, and its first events are the key's history, so the last of them counts. */
async function findNumber({ body }: Response): Promise<number | null> {
  let text = "";
  for await (const bytes of body ?? []) {
    text += Buffer.from(bytes).toString();
    const [, counter, value] = [...text.matchAll(/"value":(?:(\d+)|"([^"]+)")/g)].at(-1) ?? [];
    if (counter !== undefined) return Number(counter);
    if (value !== undefined) return Number(atob(value));
  }
  return null;
}
