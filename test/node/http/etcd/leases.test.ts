import { expect, test } from "vitest";
import { decodeLeaseId } from "../../../../node/src/stateMachine/etcd/keyValues.ts";
import { loneStore } from "../../../support/loneStore.ts";
import { base64, client } from "./client.ts";

async function grantAndList(store: ReturnType<typeof loneStore>): Promise<unknown> {
  const { ask } = client({ store });
  for (const [ID, TTL] of [
    [3, 100],
    [2, 100],
    [1, 50],
  ]) {
    await ask("etcdserverpb.Lease/LeaseGrant", { ID, TTL });
  }
  const { leases } = await ask("etcdserverpb.Lease/LeaseLeases", {});
  return leases;
}

test("the leader lists leases by expiry, and other members by TTL and then by age", async () => {
  const ends = new Map([
    [1n, 30],
    [2n, 10],
    [3n, 20],
  ]);
  const leading = await grantAndList({
    ...loneStore(),
    leaseEndMs: (lease) => ends.get(decodeLeaseId(lease)) ?? null,
  });
  expect(leading).toEqual([{ ID: "2" }, { ID: "3" }, { ID: "1" }]);
  expect(await grantAndList(loneStore())).toEqual([{ ID: "1" }, { ID: "3" }, { ID: "2" }]);
});

test("an anonymous client sees a lease's TTL but not its keys, and querying a missing lease appends no log entry", async () => {
  const store = loneStore({ rootPassword: "" });
  const commands: string[] = [];
  const { ask } = client({
    store: {
      ...store,
      executeRequest(request, signal) {
        commands.push(request.service);
        return store.executeRequest(request, signal);
      },
    },
  });
  const fetchTimeToLive = (request: object) => ask("etcdserverpb.Lease/LeaseTimeToLive", request);
  expect(await fetchTimeToLive({ ID: 7, keys: true })).toMatchObject({ ID: "7", TTL: "-1" });
  expect(commands).toEqual([]);
  await ask("etcdserverpb.Lease/LeaseGrant", { ID: 7, TTL: 60 }, { caller: "root" });
  await ask("etcdserverpb.KV/Put", { key: base64("k"), lease: 7 }, { caller: "root" });
  expect(await fetchTimeToLive({ ID: 7 })).toMatchObject({ grantedTTL: "60" });
  await expect(fetchTimeToLive({ ID: 7, keys: true })).rejects.toThrow("user name is empty");
});
