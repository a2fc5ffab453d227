/** The loads of `bench --service`. Each call checks its response, and throws if that is wrong. */
import { randomBytes, randomInt, randomUUID } from "node:crypto";
import { setTimeout as delay } from "node:timers/promises";
import { signCall } from "../../../../node/src/services/signed.ts";
import {
  connect,
  connectLibrary,
  connectPage,
  openStream,
  type Route,
  type Send,
  type Target,
} from "./transports.ts";

/** @returns the number of calls, rows, events, timers or effects that it has completed */
export type Call = () => Promise<number>;

export type ServiceLoad = {
  readonly label: string;
  /** How much V8 gets to compile this load's own code, in the unit of `Call`. */
  readonly warmUpCount: number;
  readonly hasBaseline?: boolean;
  /** @returns one function for each client */
  open(target: Target): readonly Call[] | Promise<readonly Call[]>;
};

const clientCount = 64;
/** etcd accepts 128 operations in a transaction. */
const batchSize = 100;
const rowsPerStream = 50;
const rowsPerDuty = 10;
const pollMs = 50;
const rowsPerPage = 20;
const indexedBatchSize = 500;

/** In the order in which they run. Idempotency keys stay in the store, so their loads come late, and a million rows last. */
export const serviceLoads = {
  write: {
    label: "writes, 64 clients",
    warmUpCount: 5_000,
    hasBaseline: true,
    open: (target) => repeat(clientCount, () => write(target, connect(target))),
  },
  "single-write": {
    label: "writes, one client",
    warmUpCount: 2_000,
    hasBaseline: true,
    open: (target) => [write(target, connect(target))],
  },
  read: {
    label: "reads, 64 clients",
    warmUpCount: 20_000,
    hasBaseline: true,
    open: (target) => repeat(clientCount, () => read(target, connect(target))),
  },
  "single-read": {
    label: "reads, one client",
    warmUpCount: 3_000,
    hasBaseline: true,
    open: (target) => [read(target, connect(target))],
  },
  "public-write": {
    label: "writes at the public port",
    warmUpCount: 4_000,
    open: (target) => repeat(clientCount, () => write(target, connectPublic(target))),
  },
  "public-read": {
    label: "reads at the public port",
    warmUpCount: 8_000,
    open: (target) => repeat(clientCount, () => read(target, connectPublic(target))),
  },
  "client-read": {
    label: "reads through the client library",
    warmUpCount: 4_000,
    open: (target) => share(read(target, connectLibrary(target))),
  },
  "sealed-read": {
    label: "sealed reads",
    warmUpCount: 1_500,
    open: async (target) => share(read(target, await connectPage(target))),
  },
  "signed-write": {
    label: "signed writes",
    warmUpCount: 500,
    open: (target) => repeat(clientCount, () => write(target, connectSigner(target), "signed")),
  },
  scan: {
    label: "a scan of the whole table, for each row",
    warmUpCount: 100_000,
    open: (target) => [scan(target)],
  },
  stream: {
    label: "events of 100 streams",
    warmUpCount: 20_000,
    open: async (target) => [await broadcast(target)],
  },
  "unwatched-write": {
    label: "writes beside 100 streams of another table",
    warmUpCount: 1_000,
    async open(target) {
      await openStreams(target);
      return repeat(clientCount, () => write(target, connect(target)));
    },
  },
  timer: {
    label: "timers, 500 due at once",
    warmUpCount: 3_000,
    open: (target) => [startDuties(target, "POST /timers")],
  },
  effect: {
    label: "effects, 500 pending at once",
    warmUpCount: 3_000,
    open: (target) => [startDuties(target, "POST /effects")],
  },
  "private-write": {
    label: "writes to a private table",
    warmUpCount: 4_000,
    async open(target) {
      await fill(target, "notes");
      return repeat(clientCount, () => write(target, connect(target), "notes"));
    },
  },
  "keyed-write": {
    label: "writes with an idempotency key",
    warmUpCount: 4_000,
    open: (target) => repeat(clientCount, () => write(target, connectKeyed(target))),
  },
  "client-write": {
    label: "writes through the client library",
    warmUpCount: 2_000,
    open: (target) => share(write(target, connectLibrary(target))),
  },
  "sealed-write": {
    label: "sealed writes",
    warmUpCount: 1_000,
    open: async (target) => share(write(target, await connectPage(target))),
  },
  page: {
    label: "reads of 20 rows from an index",
    warmUpCount: 3_000,
    async open(target) {
      await fillIndexed(target);
      return repeat(clientCount, () => readPage(target, connect(target)));
    },
  },
} satisfies Readonly<Record<string, ServiceLoad>>;

export type ServiceLoadName = keyof typeof serviceLoads;
export const serviceLoadNames = Object.keys(serviceLoads) as readonly ServiceLoadName[];

/** Writes every row of a table. */
export async function fill(target: Target, table: string): Promise<void> {
  const send = connect(target);
  for (let from = 0; from < target.size; from += batchSize) {
    const count = Math.min(batchSize, target.size - from);
    const rows = repeat(count, (offset) => [from + offset, createRow(from + offset)]);
    requireEqual(await send(`POST /${table}`, Object.fromEntries(rows)), count);
  }
}

/** A million rows exceed a service's default share. */
async function fillIndexed(target: Target): Promise<void> {
  const send = connect(target);
  await send("PUT /@cluster/shares", { owner: "services/lots", limit: 2 ** 30 });
  for (let from = 0; from < target.indexedSize; from += indexedBatchSize) {
    const count = Math.min(indexedBatchSize, target.indexedSize - from);
    requireEqual(await send("POST /lots", { from, count }), count);
  }
}

/** Reads a page from a random place, in a random order. */
function readPage({ indexedSize }: Target, send: Send): Call {
  return async () => {
    const first = randomInt(indexedSize);
    const isAscending = randomInt(2) === 0;
    const path = isAscending ? `asc/${first}` : `desc/${first + 1}`;
    const { rows } = Object(await send(`GET /lots/${path}`));
    requireEqual(rows[0]?.row.ends, first);
    requireEqual(rows.length, Math.min(rowsPerPage, isAscending ? indexedSize - first : first + 1));
    return 1;
  };
}

/** Replaces a row, so the table keeps its size. */
function write({ size }: Target, send: Send, table = "seats"): Call {
  return async () => {
    const seat = randomInt(size);
    const row = createRow(seat);
    requireEqual(Object(await send(`PUT /${table}/${seat}`, row)).guest, row.guest);
    return 1;
  };
}

function read({ size }: Target, send: Send): Call {
  return async () => {
    const seat = randomInt(size);
    requireEqual(Number.parseInt(Object(await send(`GET /seats/${seat}`)).guest, 10), seat);
    return 1;
  };
}

function scan(target: Target): Call {
  const send = connectLibrary(target);
  return async () => {
    requireEqual(Object.keys(Object(await send("GET /seats"))).length, target.size);
    return target.size;
  };
}

/** Each call changes one row, and ends once every stream has sent that change. */
async function broadcast(target: Target): Promise<Call> {
  const streams = await openStreams(target);
  const send = connect(target);
  return async () => {
    const row = createRow(0);
    await send("PUT /board/0", row);
    await Promise.all(streams.map((waitFor) => waitFor(JSON.stringify(row))));
    return streams.length;
  };
}

function openStreams(target: Target) {
  const count = Math.ceil(target.size / rowsPerStream);
  return Array.fromAsync({ length: count }, () => openStream(target, "/board"));
}

/** Each call starts many timers or effects, and ends once exactly that many have finished. */
function startDuties(target: Target, route: Route): Call {
  const total = Math.ceil(target.size / rowsPerDuty / batchSize) * batchSize;
  const starters = repeat(total / batchSize, () => connect(target));
  const send = connect(target);
  return async () => {
    const before = Number(await send("GET /finished"));
    await Promise.all(starters.map((start) => start(route, { count: batchSize })));
    let finished = 0;
    while (finished < total) {
      await delay(pollMs, undefined, { signal: target.signal });
      finished = Number(await send("GET /finished")) - before;
    }
    requireEqual(finished, total);
    return total;
  };
}

function connectPublic({ publicUrl, signal }: Target): Send {
  return connect({ url: publicUrl, signal });
}

function connectKeyed(target: Target): Send {
  return connect(target, () => ({ "idempotency-key": randomUUID() }));
}

/** Each client has its own account, because an account's calls must arrive in order. */
function connectSigner(target: Target): Send {
  const send = connect(target);
  const key = `0x${randomBytes(32).toString("hex")}`;
  let nonce = Date.now();
  return (route, body = {}) =>
    send(route, signCall(key, target.chain, { route, body, nonce: nonce++ }));
}

/** A row begins with its seat, and differs from the previous one. */
function createRow(seat: number): { readonly guest: string } {
  return { guest: `${seat}, guest ${randomInt(2 ** 32)}` };
}

function requireEqual(actual: unknown, expected: string | number): void {
  if (actual !== expected) throw new Error(`expected ${expected} in the response, got ${actual}`);
}

/** A library's client makes many calls at once. */
function share(call: Call): readonly Call[] {
  return repeat(clientCount, () => call);
}

function repeat<Item>(length: number, create: (position: number) => Item): readonly Item[] {
  return Array.from({ length }, (_, position) => create(position));
}
