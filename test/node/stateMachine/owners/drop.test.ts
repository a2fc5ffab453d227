import { expect, test } from "vitest";
import { toRequest } from "../../../../node/src/framework/command.ts";
import { service, table, z } from "../../../../node/src/framework/service.ts";
import { dropService } from "../../../../node/src/stateMachine/owners/drop.ts";
import { app, appOwner, otherApp, prefix, put } from "../../../support/privateState.ts";
import { createTenants, fill, filler, restart, toCall } from "./tenants.ts";

const [hook, vault] = ["services/dead-hook", "services/pin-vault"];
const order = { text: filler };
const secret = { pin: "1", secret: "s" };

test("root drops a public service's effects, and then its timers, at a member without the service", async () => {
  const first = createTenants({ quotaBytes: 4_000_000 });
  first.call("POST /reminders", order);
  const timerBytes = first.usedBytes(hook);
  for (const _ of [1, 2]) first.call("PUT /pins/:name", secret);
  await fill(() => first.call("POST /orders", order));
  const cluster = restart(first, { services: [] });
  expect(await cluster.drop(hook, "effects")).toMatchObject({
    freedBytes: first.usedBytes(hook) - timerBytes,
  });
  expect(await cluster.drop(hook, "timers")).toMatchObject({ freedBytes: timerBytes });
  expect(cluster.usedBytes(vault)).toBe(first.usedBytes(vault));
  expect(restart(cluster, first.options).call("POST /orders", order).status).toBe(200);
});

test("with permissions on, a service with a table needs a permit", () => {
  const cluster = createTenants({ rootPassword: "" });
  const drop = () => cluster.asRoot(dropService, { owner: hook, scope: "effects", after: null });
  expect(drop).toThrow(`permit-drop ${hook} effects --number 1`);
  cluster.permits.push(`drop:effects:${hook}:1`);
  expect(drop).not.toThrow();
});

test("an effect that has signed a transaction is kept", async () => {
  const cluster = createTenants();
  const [id] = [1, 2].map(() => JSON.parse(cluster.call("POST /orders", order).body));
  const origin = { caller: null, idempotencyKey: null };
  cluster.execute(toRequest({ name: "dead-hook" }, ["sent", id, 1, [{ nonce: 0 }]], origin));
  expect(await cluster.drop(hook, "all")).toMatchObject({ keptEffects: 1 });
  const keys = cluster.list("system").map(({ key }) => key);
  expect(keys.filter((key) => key.startsWith("service/"))).toEqual([
    `service/effect/${id}`,
    "service/nonce/dead-hook",
    `service/sent/${id}/1`,
  ]);
});

test("an app's keys and leases are dropped only with a permit, and each permit works once", async () => {
  const cluster = createTenants();
  await cluster.ask("lease/grant", { ID: "7", TTL: "900" }, app);
  await cluster.ask("lease/grant", { ID: "8", TTL: "900" }, otherApp);
  await fill((nth) => cluster.ask("kv/put", put(prefix + nth, filler, nth % 2 ? "7" : "0"), app));
  cluster.permits.push(`drop:all:${vault}:1`);
  await expect(cluster.drop(appOwner, "all")).rejects.toThrow(
    `permit-drop ${appOwner} all --number 1`,
  );
  cluster.permits.push(`drop:all:${appOwner}:1`);
  await cluster.drop(appOwner, "all");
  expect(cluster.usedBytes(appOwner)).toBe(0);
  const oldRead = { key: btoa(`${prefix}1`), revision: "3" };
  await expect(cluster.ask("kv/range", oldRead, app)).rejects.toThrow("compacted");
  expect(await cluster.ask("lease/leases", {})).toMatchObject({ leases: [{ ID: "8" }] });
  await cluster.ask("kv/put", put(`${prefix}new`, "1"), app);
  await expect(cluster.drop(appOwner, "all")).rejects.toThrow("--number 2");
});

test.each(["timers", "effects", "calls", "all"])(
  "a private service needs a permit for the scope %s, also without its code",
  async (scope) => {
    const cluster = createTenants();
    cluster.call("PUT /pins/:name", secret);
    cluster.permits.push(`drop:${scope === "all" ? "timers" : "all"}:${vault}:1`);
    await expect(restart(cluster, { services: [] }).drop(vault, scope)).rejects.toThrow(
      "needs a permit",
    );
  },
);

test("a drop that is broken off stops the owner until it is finished", async () => {
  const first = createTenants();
  for (const _ of [1, 2]) first.call("PUT /pins/:name", secret);
  first.permits.push(`drop:all:${vault}:1`);
  first.asRoot(dropService, { owner: vault, scope: "all", after: null });
  first.permits.length = 0;
  const cluster = restart(first);
  expect(cluster.call("PUT /pins/:name", secret).body).toContain("drop.unfinished");
  expect(await (await cluster.app.request("/health?verbose")).json()).toMatchObject({
    space: { unfinishedDrops: [{ owner: vault, scope: "all" }] },
  });
  await expect(cluster.drop(vault, "timers")).rejects.toThrow("is unfinished");
  await cluster.drop(vault, "all");
  expect(cluster.usedBytes(vault)).toBe(0);
  expect(cluster.call("PUT /pins/:name", secret).status).toBe(204);
});

test("a guarded table among the ordinary keys counts for its service, and is dropped with it", async () => {
  const shop = service("dead-hook", {
    orders: table(z.string(), { key: "orders" }),
  });
  shop.command("POST /orders", (c) => c.orders.set(`${c.index}`, filler));
  const first = createTenants({ services: [shop] });
  await first.ask("kv/put", put("orders-of-others", "1"));
  expect(await fill(() => first.call("POST /orders"))).toContain(`${hook} has reached its share`);
  const cluster = restart(first, { services: [] });
  expect(await cluster.drop(hook, "all")).toMatchObject({ freedBytes: first.usedBytes(hook) });
  expect(cluster.list("data")).toMatchObject([{ key: "orders-of-others" }]);
  await cluster.ask("kv/put", put("orders/free", "1"));
});

test("a private service cannot fill the store through another owner's table", async () => {
  const shop = service("dead-hook", {
    cards: table(z.string(), { private: true }),
    shared: table(z.string(), { key: "dstack-cluster/shared" }),
  });
  shop.command("POST /orders", (c) => c.shared.set(`${c.index}`, filler));
  const cluster = createTenants({ services: [shop] });
  expect(await fill(() => cluster.call("POST /orders"))).toContain("services/shared has reached");
  await expect(cluster.ask("kv/put", put("k", filler))).resolves.toBeDefined();
});

test("queued calls can be dropped without the service's rows", async () => {
  const cluster = createTenants();
  cluster.call("PUT /pins/:name", secret);
  const rowBytes = cluster.usedBytes(vault);
  cluster.commitEntry(toCall("DELETE /pins/:name"));
  cluster.permits.push(`drop:calls:${vault}:1`);
  await cluster.drop(vault, "calls");
  expect([cluster.runQueued(), cluster.usedBytes(vault)]).toEqual([[], rowBytes]);
});
