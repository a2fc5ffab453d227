/** The leases, permits and queued calls that a declared backup brings back. */
import { expect, test } from "vitest";
import { readResult, toCallCommand, toRequest } from "../../../../node/src/framework/command.ts";
import type { Command } from "../../../../node/src/framework/commandTypes.ts";
import { listEffectsAfter } from "../../../../node/src/framework/duties.ts";
import { service, table, z } from "../../../../node/src/framework/service.ts";
import * as schema from "../../../../node/src/stateMachine/etcd/schema.ts";
import { decode, encodeText } from "../../../../node/src/stateMachine/etcd/wire.ts";
import { encodeLatin1 } from "../../../../node/src/store/codec.ts";
import { declareBackup, recoverFrom } from "../../../support/declaredRecovery.ts";
import { app, appOwner, owner, prefix, put } from "../../../support/privateState.ts";
import { createTenants, restart, type Tenants } from "../../stateMachine/owners/tenants.ts";

async function recover({ options }: Tenants, file: string): Promise<Tenants> {
  const declared = await declareBackup(file);
  const cluster = createTenants({ ...options, recovery: () => declared });
  await recoverFrom(cluster, file);
  return restart(cluster);
}

function keepAlive({ execute }: Tenants, ID: bigint): number {
  const command = encodeText(schema.leaseKeepAliveRequest, { ID });
  const request = { caller: null, idempotencyKey: null, service: "etcd/lease-keep-alive", command };
  return decode(schema.leaseKeepAliveResponse, encodeLatin1(execute(request))).TTL;
}

test.each([10, 90])("a lease of %i s cannot be renewed, and lasts for its TTL", async (TTL) => {
  const old = createTenants();
  await old.ask("lease/grant", { ID: "7", TTL });
  await old.ask("kv/put", put("lock", "", "7"));
  const cluster = await recover(old, await old.backUp());
  const isLocked = () => cluster.list("data").some(({ key }) => key === "lock");
  await cluster.pass(TTL - 1);
  expect([keepAlive(cluster, 7n), isLocked()]).toEqual([0, true]);
  await cluster.pass(4);
  expect(isLocked()).toBe(false);
  await cluster.ask("lease/grant", { ID: "7", TTL });
  expect(keepAlive(cluster, 7n)).toBe(TTL);
});

test("a permit that was used after the backup does not work again", async () => {
  const old = createTenants();
  await old.ask("kv/put", put(`${prefix}k`, "1"), app);
  const file = await old.backUp();
  old.permits.push(`drop:all:${appOwner}:1`);
  await old.drop(appOwner, "all");
  const cluster = await recover(old, file);
  await expect(cluster.drop(appOwner, "all")).rejects.toThrow("--number 10001");
  old.permits.push(`drop:all:${appOwner}:10001`);
  await cluster.drop(appOwner, "all");
  await cluster.ask("kv/put", put(`${prefix}k`, "2"), app);
  await expect(cluster.drop(appOwner, "all")).rejects.toThrow("--number 10002");
});

test("the payments of queued calls are held, also on another chain, until root releases them", async () => {
  const bank = service("bank", { accounts: table(z.int(), { private: true }) });
  const pay = bank.effect("pay", z.null(), async () => null);
  bank.command("POST /pay", (c) => c.run(pay, null));
  const request = (command: Command, caller: string | null = owner) =>
    toRequest(bank, command, { caller, idempotencyKey: null });
  const call = request(toCallCommand("POST /pay", { params: {}, query: null, body: undefined }));
  const old = createTenants({ services: [bank] });
  for (const _ of [1, 2]) old.commitEntry(call);
  const cluster = restart(await recover(old, await old.backUp()), { rootPassword: "secret" });
  cluster.execute(call);
  const effects = cluster.read(({ system }, moment) => listEffectsAfter("", system, moment.system));
  const listHeld = (minedCount = 2) =>
    effects.map(({ id }) => {
      const { body } = readResult(cluster.execute(request(["sent", id, 1, [], 5, 0, minedCount])));
      return JSON.parse(body).isHeld === true;
    });
  expect(() => cluster.execute(request(["release", null], app))).toThrow();
  expect(listHeld()).toEqual([true, true, true]);
  cluster.execute(request(["release", effects[1]?.id ?? ""]));
  expect(listHeld()).toEqual([true, false, true]);
  cluster.execute(request(["release", null]));
  expect(listHeld()).toEqual([true, false, true]);
  // Root has not reviewed the third nonce.
  expect(listHeld(3)).toEqual([true, true, true]);
});
