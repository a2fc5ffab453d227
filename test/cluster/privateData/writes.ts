/** Writes private data of each kind, and records what the cluster has acknowledged. */
import { hash, randomBytes, randomUUID } from "node:crypto";
import { type App, call } from "./clients.ts";

/** Every private name and value begins with it. */
export const mark = "PRIVATE-MARK";

/** Values are recorded by their hashes. */
export type Acknowledged = {
  readonly keys: Map<
    string,
    { readonly value: string; readonly lease: string; readonly revision: string }
  >;
  /** The granted TTLs, by id. */
  readonly leases: Map<string, string>;
  readonly items: Map<string, string>;
  readonly reminders: Map<string, string>;
};

export function createAcknowledged(): Acknowledged {
  return { keys: new Map(), leases: new Map(), items: new Map(), reminders: new Map() };
}

export const digest = (value: string): string => hash("sha256", value);
const makeName = () => `${mark}-${randomUUID()}`;
const makeValue = (bytes: number) => mark + randomBytes(bytes / 2).toString("hex");

/** @returns the key, without the app's prefix */
export async function putKey(
  { url, prefix }: App,
  { keys }: Acknowledged,
  { bytes = 300, key = makeName(), lease = "0" } = {},
): Promise<string> {
  type Response = { readonly header: { readonly revision: string } };
  const value = makeValue(bytes);
  const put = { key: btoa(prefix + key), value: btoa(value), lease };
  const { header } = await call<Response>(`${url}/v3/kv/put`, put);
  keys.set(key, { value: digest(value), lease, revision: header.revision });
  return key;
}

/** @returns a function that sends the same call again, with its idempotency key */
export async function callLocker(
  app: App,
  acknowledged: Acknowledged,
  kind: "items" | "reminders",
  bytes = 300,
): Promise<(through: App) => Promise<unknown>> {
  const body = { id: makeName(), content: makeValue(bytes) };
  const headers = { "idempotency-key": randomUUID() };
  const send = ({ url }: App) => call(`${url}/locker/${kind}`, body, headers);
  await send(app);
  acknowledged[kind].set(body.id, digest(body.content));
  return send;
}

/** Takes more than 200 log entries. Some keys are overwritten, some deleted, and some have a lease. */
export async function writeEachKind(app: App, acknowledged: Acknowledged): Promise<void> {
  await repeat(4, async (nth) => {
    const TTL = String(7_200 + nth);
    const { ID: lease } = await call<{ ID: string }>(`${app.url}/v3/lease/grant`, { TTL });
    acknowledged.leases.set(lease, TTL);
    await repeat(nth, () => putKey(app, acknowledged, { lease }));
    await callLocker(app, acknowledged, "reminders");
  });
  await repeat(80, async (nth) => {
    await callLocker(app, acknowledged, "items");
    const key = await putKey(app, acknowledged, { bytes: 20 * nth });
    if (nth % 4 === 0) await putKey(app, acknowledged, { key });
    if (nth % 4 !== 1) return;
    await call(`${app.url}/v3/kv/deleterange`, { key: btoa(app.prefix + key) });
    acknowledged.keys.delete(key);
  });
}

/** Runs four calls at a time. */
export async function repeat(
  count: number,
  action: (nth: number) => Promise<unknown>,
): Promise<void> {
  const numbers = Array.from({ length: count }).keys();
  async function work(): Promise<void> {
    for (const nth of numbers) await action(nth);
  }
  await Promise.all(Array.from({ length: 4 }, work));
}
