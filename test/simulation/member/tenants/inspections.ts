/** The operator reads all that a member gives to root, and tries to write the services' guarded tables. */
import { createReadFilter } from "../../../../node/src/http/auth/caller.ts";
import { type Call, readWithRights } from "../../../../node/src/http/etcd/context.ts";
import { create } from "../../../../node/src/stateMachine/etcd/message.ts";
import { watchCreateRequest } from "../../../../node/src/stateMachine/etcd/schema.ts";
import { toBytes } from "../../../../node/src/store/bytes.ts";
import { Violation } from "../../oracle/violation.ts";
import { openStream, runMethod } from "../clients/handlers.ts";
import type { Machine, Node } from "../cluster/machine.ts";
import { cover } from "../coverage.ts";
import { findLeader } from "../faults.ts";
import { random, sleep } from "../system/scheduler.ts";
import { type Action, etcdCall, root, send, serviceCall, type Tenants } from "./calls.ts";
import { guardsHold } from "./invariants.ts";
import { requireUnmarked } from "./marks.ts";
import { keysUnder, modestApp } from "./owners.ts";

const ranges = [
  { key: "\0", range_end: "\0" },
  keysUnder("dstack-cluster/"),
  keysUnder("dstack-cluster/.private/"),
  keysUnder(modestApp.prefix),
];

const inspections: Readonly<Record<string, Action<unknown>["run"]>> = {
  "a backup": (_call, node) => readBackup(node, false),
  "a rescue": (_call, node) => readBackup(node, true),
  "etcd's snapshot": readSnapshot,
  "the log": async (call) => call.service.log(1, 1_000, await readFilter(call)),
  async receipts(call) {
    const mayRead = await readFilter(call);
    const { firstIndex, lastIndex } = call.service.log(1, 1, mayRead);
    const drawIndex = () => random().integer(Math.min(firstIndex, lastIndex), lastIndex);
    return Promise.allSettled(
      Array.from({ length: 5 }, () => call.service.receipt(drawIndex(), mayRead, mayRead)),
    );
  },
  async "a range"(call) {
    const revision = await drawRevision(call);
    return runMethod(call, "KV/Range", { ...random().pick(ranges), revision, serializable: true });
  },
  "a watch": watch,
  async "the leases' keys"(call) {
    const { leases } = await runMethod<{ leases: { ID: bigint }[] }>(call, "Lease/LeaseLeases", {});
    return Promise.allSettled(
      leases
        .slice(0, 3)
        .map(({ ID }) => runMethod(call, "Lease/LeaseTimeToLive", { ID, keys: true })),
    );
  },
  "the effects report": async ({ service }) => [service.failingEffects(), await service.effects()],
  "the status": async ({ service }) => [service.status(), service.health(), service.store.size()],
  "a failing call": serviceCall("vault", "POST /fail").run,
};

export async function inspectAtRandom(tenants: Tenants): Promise<void> {
  while (!tenants.isOver) {
    void send(tenants, root, toCheckedAction(random().pick(Object.entries(inspections))));
    await sleep(random().integer(100, 600));
  }
}

export async function inspectEverything(tenants: Tenants, machine: Machine): Promise<void> {
  const actions = Object.entries(inspections).map(toCheckedAction);
  await Promise.all(actions.map((action) => send(tenants, { ...root, machine }, action)));
}

/** The check runs at the member, so it also covers a response that comes after the client's deadline. */
function toCheckedAction([name, run]: [string, Action<unknown>["run"]]): Action<void> {
  return { name, run: async (call, node) => requireUnmarked(name, await run(call, node)) };
}

export async function forgeRows(tenants: Tenants, tables: readonly string[]): Promise<void> {
  while (!tenants.isOver) {
    const key = `dstack-cluster/${random().pick(tables)}/forged`;
    const reply = await send(tenants, root, etcdCall("KV/Put", { key, value: '""' }));
    if ("value" in reply) throw new Violation(guardsHold, `it has put ${key}`);
    const lacksServices = findLeader(tenants)?.running?.node?.services.length === 0;
    if (lacksServices && reply.error.includes("permission denied"))
      cover("guarded without the service");
    await sleep(random().integer(100, 800));
  }
}

function readFilter(call: Call) {
  return readWithRights(call, "local", createReadFilter);
}

/** A recent revision that is not compacted. */
export function drawRevision({ service }: Call): Promise<number> {
  return service.store.read("local", (_store, { data, compacted }) =>
    Math.max(1, compacted, data - random().integer(0, 30)),
  );
}

async function readBackup({ backups }: Node, isRescue: boolean): Promise<unknown> {
  const backup = await backups.open({ isRescue, acceptsLostValues: true });
  try {
    const chunks: Uint8Array[] = [];
    for await (const chunk of backup.chunks) chunks.push(chunk);
    return [Buffer.concat(chunks), backup.summarize(), backup.lostKeys];
  } finally {
    backup.close();
  }
}

function readSnapshot(call: Call): Promise<unknown> {
  const blobs: string[] = [];
  return new Promise((resolve) => {
    openStream<{ readonly blob: string }>("Maintenance/Snapshot", call, {
      send: ({ blob }) => blobs.push(blob) > 0,
      end: (error) => resolve([blobs.join(""), error]),
    }).send({});
  });
}

async function watch(call: Call): Promise<unknown> {
  const { key, range_end } = random().pick(ranges);
  const create_request = create(watchCreateRequest, {
    key: toBytes(key),
    range_end: toBytes(range_end),
    start_revision: await drawRevision(call),
    prev_kv: true,
  });
  const received: unknown[] = [];
  const receive = (response: unknown) => received.push(response) > 0;
  openStream("Watch/Watch", call, { send: receive, end: receive }).send({ create_request });
  await sleep(1_000);
  return received;
}
