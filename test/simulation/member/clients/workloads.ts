/** What the clients do. Each workload is one round of one client, and is repeated until the run ends. */
import type { Machine } from "../cluster/machine.ts";
import type { Keys, Operation, Put, Range, Request } from "../model/api.ts";
import { random, sleep } from "../system/scheduler.ts";
import { type Clients, call, isResult, pickMachine } from "./client.ts";

export type Workload = (clients: Clients) => Promise<void>;

export const allKeys = { key: "a", range_end: "z" } as const satisfies Keys;
export const hotKeys = { key: "hot/", range_end: "hot0" } as const satisfies Keys;
const listedKeys = { key: "list/", range_end: "list0" } as const satisfies Keys;
const listedCount = 90;

/** Puts, deletes, reads and compares a few keys that other clients use too. */
export async function contend(clients: Clients): Promise<void> {
  const key = `hot/${random().integer(0, 7)}`;
  const put = createPut(clients, key);
  const read: Range = { kind: "range", key };
  const seen = await call(clients, { ...read, serializable: random().chance(0.5) });
  const { mod_revision = 0, value = "" } = (isResult(seen) && seen.found?.[0]?.kvs[0]) || {};
  const compare = [random().chance(0.5) ? { key, mod_revision } : { key, value }];
  const all: Range = { kind: "range", ...hotKeys };
  await call(
    clients,
    random().pick<Request>([
      put,
      { ...put, isBlind: true },
      {
        kind: "put",
        key: nameListed(random().integer(0, listedCount - 1)),
        value: "",
        ignore_value: true,
      },
      { ...put, lease: random().integer(1, leaseCount) },
      { kind: "delete", key },
      { kind: "txn", compare, success: [put, all], failure: [read] },
      { kind: "txn", compare, success: [all], failure: [read] },
    ]),
  );
  await sleep(random().integer(0, 250));
}

/** Puts a key that no client reads or overwrites, so that only the members' own checks find damage to it. */
export async function putColdKey(clients: Clients): Promise<void> {
  const put = createPut(clients, `cold/${clients.oracle.callCount()}`);
  await call(clients, { ...put, isBlind: true });
  await sleep(random().integer(100, 1_500));
}

/** Rewrites or deletes many keys in one transaction, which takes the members several turns. */
async function rewrite(clients: Clients): Promise<void> {
  const first = random().integer(0, listedCount - 10);
  const last = Math.min(listedCount - 1, first + random().integer(5, 60));
  const operations: Operation[] = [];
  const isBlind = random().chance(0.5);
  if (random().chance(0.2)) {
    operations.push({ kind: "delete", key: nameListed(first), range_end: nameListed(last) });
  } else {
    for (let at = first; at <= last; at += 1)
      operations.push({ ...createPut(clients, nameListed(at)), isBlind });
  }
  if (random().chance(0.3)) operations.push(drawList(clients.revision));
  await call(clients, { kind: "txn", compare: [], success: operations, failure: [] });
}

/** Lists many keys at an old revision, as Kubernetes does, while they are rewritten and the history is compacted. */
export async function listWhileCompacting(clients: Clients): Promise<void> {
  const before = clients.revision;
  // History is forgotten from its beginning, a little with each entry. A short one is gone sooner.
  const compacts = random().chance(0.7);
  if (compacts) await call(clients, { kind: "compact", revision: before });
  await rewrite(clients);
  await call(clients, createPut(clients, "hot/0"));
  const lists = Array.from({ length: 2 }, async () => {
    const machine = pickMachine(clients);
    for (let count = 0; count < 4; count += 1) {
      const range = drawList(random().chance(0.9) ? before : 0);
      const inTxn: Request = { kind: "txn", compare: [], success: [range, range], failure: [] };
      const alone = { ...range, serializable: random().chance(0.7) };
      if (!isResult(await call(clients, random().chance(0.2) ? inTxn : alone, machine))) return;
    }
  });
  if (compacts) await call(clients, { kind: "compact", revision: clients.revision });
  await Promise.all(lists);
  await sleep(random().integer(200, 3_000));
}

const leaseCount = 3;

/** Uses leases with ids of its own choice, and grants an id again as soon as it has revoked it. */
export async function holdLease(clients: Clients): Promise<void> {
  const lease = random().integer(1, leaseCount);
  const machine = pickMachine(clients);
  if (random().chance(0.7)) await call(clients, { kind: "revoke", lease }, machine);
  await call(clients, { kind: "grant", lease, ttl: random().pick([2, 2, 3, 8, 600]) }, machine);
  for (let count = random().integer(0, 3); count > 0; count -= 1) {
    await call(clients, { ...createPut(clients, `leased/${random().integer(0, 9)}`), lease });
  }
  for (let count = random().integer(0, 3); count > 0; count -= 1) {
    await sleep(random().integer(0, 900));
    const kind = random().pick(["keep-alive", "keep-alive", "time-to-live"] as const);
    await call(clients, { kind, lease });
  }
}

/** Fills the store with keys without values until it refuses them, and deletes them all in one call. */
export function fillAndEmpty(clients: Clients): Promise<void> {
  return fill(clients, "", 100);
}

/** The same with few keys and large values. */
export function fillFilesAndEmpty(clients: Clients): Promise<void> {
  return fill(clients, "x".repeat(1_000), 12);
}

async function fill(clients: Clients, value: string, firstCount: number): Promise<void> {
  let next = 0;
  for (let perCall = firstCount; perCall > 0 && !clients.isOver;) {
    const success = Array.from({ length: perCall }, (_, at): Put => {
      return { kind: "put", key: `set/${value.length}/${next + at}`, value };
    });
    const outcome = await call(clients, { kind: "txn", compare: [], success, failure: [] });
    if (isResult(outcome)) next += perCall;
    else if ("refused" in outcome) perCall = Math.floor(perCall / 4);
    else await sleep(100);
  }
  await call(clients, { kind: "delete", ...allKeys });
  await sleep(random().integer(3_000, 9_000));
}

/** Polls a member that has just started until it responds, as a client with only this endpoint does. */
export async function pollRestarted(clients: Clients, machine: Machine): Promise<void> {
  const { running } = machine;
  const request: Range = { kind: "range", key: "hot/0", serializable: true };
  for (let count = 0; count < 150 && machine.running === running; count += 1) {
    if (isResult(await call(clients, request, machine))) return;
    await sleep(random().integer(5, 30));
  }
}

/** No other put has the same key and value. Most values are long enough to go into files. */
export function createPut({ oracle }: Clients, key: string): Put {
  const padding = "x".repeat(random().chance(0.05) ? 700 : random().pick([0, 4, 20]));
  return { kind: "put", key, value: `${oracle.callCount()}${padding}` };
}

function drawList(revision: number): Range {
  const options = random().pick<Partial<Range>>([
    {},
    {},
    { limit: 20 },
    { count_only: true },
    { sort_target: "MOD" },
    { sort_target: "VALUE", limit: 20 },
  ]);
  return { kind: "range", ...listedKeys, revision, ...options };
}

function nameListed(number: number): string {
  return `list/${String(number).padStart(2, "0")}`;
}
