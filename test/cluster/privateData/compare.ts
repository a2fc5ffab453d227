/** Compares one member's private data, key by key, with what was acknowledged. */
import { expect } from "vitest";
import type { Cluster } from "../../../scripts/local/clusterType.ts";
import {
  type App,
  call,
  callAsRoot,
  fetchMemberId,
  moveLeader,
  openApp,
  patience,
} from "./clients.ts";
import { type Acknowledged, digest } from "./writes.ts";

type Range = {
  readonly header: { readonly member_id: string };
  readonly kvs?: readonly (Record<"key" | "value" | "mod_revision", string> & { lease?: string })[];
};
type Lease = { readonly grantedTTL: string; readonly keys?: readonly string[] };
type Item = { readonly id: string; readonly content: string; readonly runs: number };
type Reminder = Item & { readonly round: number };

/** The member becomes the leader first, because only a leader runs timers and reports on leases. */
export async function expectPrivateData(
  cluster: Cluster,
  position: number,
  acknowledged: Acknowledged,
): Promise<void> {
  await moveLeader(cluster, position);
  const app = await openApp(cluster, [position]);
  try {
    const keys = await readKeys(app, await fetchMemberId(cluster, position));
    expect(Object.fromEntries(keys)).toEqual(Object.fromEntries(acknowledged.keys));
    await expectLeases(app, acknowledged);
    await expectItems(app, acknowledged);
    await expectReminders(app, acknowledged);
  } finally {
    app.close();
  }
  const read = callAsRoot(cluster, position, "/v3/kv/range", { key: btoa(`${app.prefix}any`) });
  await expect(read).rejects.toThrow("permission denied");
  for (const ID of acknowledged.leases.keys())
    await expect(callAsRoot(cluster, position, "/v3/lease/revoke", { ID })).rejects.toThrow(
      "permission denied",
    );
}

async function readKeys({ url, prefix }: App, memberId: string): Promise<Acknowledged["keys"]> {
  const keys: Acknowledged["keys"] = new Map();
  for (let start = prefix; ;) {
    const range = { key: btoa(start), range_end: btoa(`${prefix.slice(0, -1)}0`), limit: 200 };
    const { header, kvs = [] } = await call<Range>(`${url}/v3/kv/range`, range);
    expect(header.member_id).toBe(memberId);
    if (kvs.length === 0) return keys;
    for (const { key, value, lease = "0", mod_revision: revision } of kvs) {
      keys.set(atob(key).slice(prefix.length), { value: digest(atob(value)), lease, revision });
      start = `${atob(key)}\0`;
    }
  }
}

async function expectLeases({ url, prefix }: App, { leases, keys }: Acknowledged): Promise<void> {
  for (const [ID, ttl] of leases) {
    const found = await call<Lease>(`${url}/v3/lease/timetolive`, { ID, keys: true });
    const attached = [...keys].flatMap(([key, { lease }]) =>
      lease === ID ? btoa(prefix + key) : [],
    );
    expect([found.grantedTTL, found.keys?.toSorted() ?? []]).toEqual([ttl, attached.sort()]);
  }
}

async function expectItems({ url }: App, { items }: Acknowledged): Promise<void> {
  const rows: Item[] = [];
  for (;;) {
    const page = await call<Item[]>(`${url}/locker/items?after=${rows.at(-1)?.id ?? "0"}`);
    if (page.length === 0) break;
    rows.push(...page);
  }
  expect(digestRows(rows)).toEqual(Object.fromEntries(items));
  expect(rows.filter(({ runs }) => runs !== 1)).toEqual([]);
}

/** Waits until each timer has run again, which shows its stored input. */
async function expectReminders({ url }: App, { reminders }: Acknowledged): Promise<void> {
  const read = () => call<Reminder[]>(`${url}/locker/reminders`);
  const rounds = new Map((await read()).map(({ id, round }) => [id, round]));
  const hasRun = ({ id, round }: Reminder) => round > (rounds.get(id) ?? 0);
  await expect
    .poll(async () => (await read()).filter(hasRun).length, patience)
    .toBe(reminders.size);
  const rows = await read();
  expect(digestRows(rows)).toEqual(Object.fromEntries(reminders));
  expect(rows.filter(({ runs, round }) => runs !== round)).toEqual([]);
}

function digestRows(rows: readonly Item[]): Readonly<Record<string, string>> {
  return Object.fromEntries(rows.map(({ id, content }) => [id, digest(content)]));
}
