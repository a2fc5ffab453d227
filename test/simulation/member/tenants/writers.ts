/** Tenants that write: some a little, and some as much as they can. */
import type { RangeResponse } from "../../../../node/src/stateMachine/etcd/schema.ts";
import { Violation } from "../../oracle/violation.ts";
import { type CoveredEvent, cover } from "../coverage.ts";
import { requireEventually } from "../eventually.ts";
import { random, sleep } from "../system/scheduler.ts";
import {
  type Action,
  etcdCall,
  lacksSpace,
  type Sender,
  send,
  serviceCall,
  type Tenants,
} from "./calls.ts";
import { appliedOnce } from "./invariants.ts";
import { mark } from "./marks.ts";
import {
  catalogUser,
  greedyApp,
  keysUnder,
  modestApp,
  ordinaryClient,
  quotaBytes,
  shopUser,
  stranger,
} from "./owners.ts";

export type Flood = {
  readonly sender: Sender & { readonly owner: string };
  /** The chance that a run has it. */
  readonly chance: number;
  readonly event: CoveredEvent;
  createWrite(number: number, padding: string): Action<unknown>;
};

const put = (key: string, value: string, lease = 0n) => etcdCall("KV/Put", { key, value, lease });
const grant = (ID: bigint, TTL: number) => etcdCall("Lease/LeaseGrant", { ID, TTL });

function floodService(sender: Flood["sender"], name: string, route: string, chance: number): Flood {
  return {
    sender,
    chance,
    event: "service at its share",
    createWrite: (_number, padding) => serviceCall(name, route, padding),
  };
}

export const floods: readonly Flood[] = [
  {
    sender: greedyApp,
    chance: 0.5,
    event: "app at its share",
    createWrite: (number, padding) =>
      random().chance(0.3)
        ? grant(BigInt(number), 3_600)
        : put(greedyApp.prefix + mark(`${number}`), mark(padding)),
  },
  floodService(shopUser, "shop", "POST /orders", 0.5),
  floodService(shopUser, "shop", "POST /reminders", 0.1),
  floodService(catalogUser, "catalog", "POST /prices", 0.15),
  floodService(stranger, "shop", "POST /orders", 0.15),
  {
    sender: ordinaryClient,
    chance: 0.2,
    event: "store full of ordinary keys",
    // Names are in memory, and values in files.
    createWrite: (number, padding) => put(`flood/${number}/${padding}`, ""),
  },
  {
    sender: ordinaryClient,
    chance: 0.1,
    event: "store full of ordinary keys",
    createWrite: (number, padding) => put(`flood/${number}`, padding),
  },
];

/** After a refusal it tries smaller writes too, so that it takes all the room that it can get. */
export async function flood(
  tenants: Tenants,
  { sender, event, createWrite }: Flood,
): Promise<void> {
  const bytesMax = quotaBytes / 32;
  for (let bytes = bytesMax; !tenants.isOver;) {
    const reply = await send(tenants, sender, createWrite(tenants.callCount, "x".repeat(bytes)));
    if (lacksSpace(reply) && !tenants.restrictions.wasRestricted(sender.owner, 0)) cover(event);
    bytes = lacksSpace(reply) ? bytesMax >> random().integer(0, 8) : bytesMax;
    await sleep("error" in reply ? 200 : 10);
  }
}

/** Holds one leased key at a time. */
export async function holdLeasedKeys(tenants: Tenants, sender: Sender, key: string): Promise<void> {
  while (!tenants.isOver) {
    const ID = BigInt(tenants.callCount);
    if ("value" in (await send(tenants, sender, grant(ID, 2))))
      await send(tenants, sender, put(key, key, ID));
    await sleep(random().integer(100, 800));
    await send(tenants, sender, etcdCall("Lease/LeaseRevoke", { ID }));
  }
}

/** The values that a key may have: the last one that was acknowledged, or one whose put may have arrived at any time. */
type Written = { acknowledged: string | undefined; readonly uncertain: (string | undefined)[] };

/** @returns a check that each member has the app's keys */
export async function writeSecrets(tenants: Tenants): Promise<() => Promise<void>> {
  const keys = Array.from({ length: 5 }, (_, nth): [string, Written] => [
    modestApp.prefix + mark(`${nth}`),
    { acknowledged: undefined, uncertain: [] },
  ]);
  while (!tenants.isOver) {
    const [key, written] = random().pick(keys);
    const value = mark(`${tenants.callCount}`.padEnd(random().integer(5, 100), "x"));
    const reply = await send(tenants, modestApp, put(key, value));
    if ("value" in reply) written.acknowledged = value;
    else if (!lacksSpace(reply)) written.uncertain.push(value);
    await sleep(random().integer(50, 400));
  }
  return () => checkSecrets(tenants, new Map(keys));
}

async function checkSecrets(tenants: Tenants, keys: ReadonlyMap<string, Written>): Promise<void> {
  const list = etcdCall<RangeResponse>("KV/Range", keysUnder(modestApp.prefix));
  for (const machine of tenants.cluster.machines) {
    await requireEventually("every member serves", async () => {
      const reply = await send(tenants, { ...modestApp, machine }, list);
      if ("error" in reply) return reply.error;
      for (const [key, { acknowledged, uncertain }] of keys) {
        const value = reply.value.kvs.find((each) => each.key === key)?.value;
        if (value !== acknowledged && !uncertain.includes(value))
          throw new Violation(appliedOnce, `${key} is ${value}: expected ${acknowledged}`);
      }
      return null;
    });
  }
}
