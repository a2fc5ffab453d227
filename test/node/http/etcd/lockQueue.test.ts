/** A client repeats a call at another member, while the member that had the first call is frozen. */
import { setImmediate as nextTurn } from "node:timers/promises";
import * as fc from "fast-check";
import { describe, expect, test } from "vitest";
import type { StoreAccess } from "../../../../node/src/runtime/api/storeAccess.ts";
import { loneStore } from "../../../support/loneStore.ts";
import { seed } from "../../../support/seed.ts";
import { base64, client } from "./client.ts";

const name = base64("work");

let idleTurns = 0;

/** Waits until no member uses the store any more. Nothing here waits for a timer. */
async function settle(): Promise<void> {
  for (idleTurns = 0; idleTurns < 10; idleTurns += 1) await nextTurn();
}

/** The lease 1 holds the lock. */
async function createQueue(path: string) {
  const store = loneStore();
  const { ask } = client({ store });
  for (const ID of ["1", "2", "3"]) await ask("etcdserverpb.Lease/LeaseGrant", { ID, TTL: "100" });

  /** Sends a call to a member of its own. */
  async function send(path: string, body: object, { isFrozen = false } = {}) {
    let thawed = Promise.withResolvers<void>();
    if (!isFrozen) thawed.resolve();
    async function whenThawed<Result>(use: () => Promise<Result>): Promise<Result> {
      await thawed.promise;
      idleTurns = 0;
      return use();
    }
    const member: StoreAccess = {
      ...store,
      executeRequest: (...args) => whenThawed(() => store.executeRequest(...args)),
      read: (...args) => whenThawed(() => store.read(...args)),
    };
    const controller = new AbortController();
    const act = (action: () => void) => () => Promise.resolve(action()).then(settle);
    const call = {
      outcome: "waiting",
      freeze: act(() => {
        thawed.resolve();
        thawed = Promise.withResolvers();
      }),
      thaw: act(() => thawed.resolve()),
      /** The member notices that the client has gone. */
      abort: act(() => controller.abort()),
    };
    void client({ store: member })
      .ask(path, body, controller)
      .then(() => "done", String)
      .then((outcome) => Object.assign(call, { outcome }));
    await settle();
    return call;
  }

  const lock = (lease: string, options?: { isFrozen: boolean }) =>
    send(path, { name, lease }, options);
  await lock("1");
  return {
    lock,
    unlock: (lease: string, options?: { isFrozen: boolean }) =>
      send("v3lockpb.Lock/Unlock", { key: base64(`work/${lease}`) }, options),
    /** The leases in the queue, oldest first. */
    async list(): Promise<readonly string[]> {
      const range = { key: name, range_end: base64("x"), sort_target: "CREATE" };
      const { kvs = [] } = await ask("etcdserverpb.KV/Range", range);
      return (kvs as readonly { readonly lease: string }[]).map(({ lease }) => lease);
    },
  };
}

describe.each(["v3lockpb.Lock/Lock", "v3electionpb.Election/Campaign"])("%s", (path) => {
  test.each([
    { when: "while it waits", isFrozen: false },
    { when: "before it enters the queue", isFrozen: true },
  ])("a call that is frozen $when leaves the retry its lock and place", async ({ isFrozen }) => {
    for (const hasLock of [true, false]) {
      const { lock, unlock, list } = await createQueue(path);
      const abandoned = await lock("2", { isFrozen });
      if (!isFrozen) await abandoned.freeze();
      const [retry, next] = [await lock("2"), await lock("3")];
      if (hasLock) await unlock("1");
      await abandoned.abort();
      await abandoned.thaw();
      expect(await list()).toEqual(hasLock ? ["2", "3"] : ["1", "2", "3"]);
      expect([retry.outcome, next.outcome]).toEqual([hasLock ? "done" : "waiting", "waiting"]);
    }
  });

  test("a retry that is abandoned too leaves no entry behind", async () => {
    const { lock, list } = await createQueue(path);
    await (await lock("2")).freeze();
    await (await lock("2")).abort();
    expect(await list()).toEqual(["1"]);
  });

  test("a call that is abandoned as it becomes first does not keep the lock", async () => {
    const { lock, unlock, list } = await createQueue(path);
    const abandoned = await lock("2", { isFrozen: true });
    await unlock("1");
    await abandoned.abort();
    await abandoned.thaw();
    expect(await list()).toEqual([]);
  });

  test("a call is asked to retry if another call with its lease has left the queue", async () => {
    const { lock } = await createQueue(path);
    const waiting = await lock("2");
    await (await lock("2")).abort();
    expect(waiting.outcome).toContain("call again");
  });

  test("a call that got the lock keeps it, in any order of freezes and aborts of the other calls", async () => {
    const action = fc.constantFrom("freeze", "thaw", "abort", "unlock");
    const steps = fc.array(fc.tuple(fc.nat(2), action), { minLength: 8, maxLength: 12 });
    const property = fc.property(steps, async (steps) => {
      const { lock, unlock, list } = await createQueue(path);
      const frozen = { isFrozen: true };
      const calls = [await lock("2", frozen), await lock("2", frozen), await lock("2", frozen)];
      await lock("3");
      for (const [position, action] of steps) {
        await (action === "unlock"
          ? unlock("1").then(() => unlock("3"))
          : calls[position]?.[action]());
        if (calls.some(({ outcome }) => outcome === "done")) expect(await list()).toEqual(["2"]);
      }
    });
    await fc.assert(property, { seed, numRuns: 25 });
  });
});

test("an Unlock that was frozen does not release the lock that its client has taken again", async () => {
  const { lock, unlock, list } = await createQueue("v3lockpb.Lock/Lock");
  const abandoned = await unlock("1", { isFrozen: true });
  await unlock("1");
  expect((await lock("1")).outcome).toBe("done");
  await abandoned.abort();
  await abandoned.thaw();
  expect(await list()).toEqual(["1"]);
});

test("Unlock needs only the permission to write", async () => {
  const { ask } = client({ store: loneStore({ rootPassword: "" }) }, "root");
  const key = base64("work/1");
  await ask("etcdserverpb.Auth/RoleAdd", { name: "breaker" });
  await ask("etcdserverpb.Auth/RoleGrantPermission", {
    name: "breaker",
    perm: { permType: "WRITE", key },
  });
  await ask("etcdserverpb.Auth/UserAdd", { name: "anna", options: { no_password: true } });
  await ask("etcdserverpb.Auth/UserGrantRole", { user: "anna", role: "breaker" });
  await ask("etcdserverpb.KV/Put", { key });
  await ask("v3lockpb.Lock/Unlock", { key }, { caller: "anna" });
  expect(await ask("etcdserverpb.KV/Range", { key })).not.toHaveProperty("kvs");
});
