import { describe, expect, expectTypeOf, test } from "vitest";
import { service, table, z } from "../../../node/src/framework/service.ts";
import {
  findPublicRoutesProblem,
  openPublicRoutes,
} from "../../../node/src/http/routes/publicRoutes.ts";
import { sessionMs } from "../../../node/src/sealed/session.ts";
import { decodeRequest, encodeRequest } from "../../../node/src/stateMachine/request.ts";
import { inMemory } from "../../../node/src/testing/inMemory.ts";

const signedIn = { signedIn: true } as const;
const refused = { status: 401, body: { code: "session.invalid" } };

function declareNotes(isPrivate: boolean, name = "notes") {
  return service(name, { notes: table(z.number(), { private: isPrivate }) })
    .command(`POST /${name}`, signedIn, (c) => {
      expectTypeOf(c.caller).toEqualTypeOf<`0x${string}`>();
      c.notes.under(c.caller).set("last", c.index);
      return { caller: c.caller, index: c.index };
    })
    .query(`GET /${name}/me`, signedIn, (c) => c.caller.toString())
    .watch(`GET /${name}`, (c) => c.notes.under(c.caller), { signedIn: true })
    .command(`DELETE /${name}/sign-ins`, signedIn, (c) => c.endSignIns(c.caller))
    .command(`POST /${name}/open`, { open: true }, (c) => {
      expectTypeOf(c.caller).toEqualTypeOf<string | null>();
      return { caller: c.caller, index: c.index };
    });
}
const routes = ["POST /notes", "GET /notes/me", "GET /notes"];

describe.each([true, false])("a signedIn route, with private: %s", (isPrivate) => {
  function start() {
    const cluster = inMemory([declareNotes(isPrivate), declareNotes(isPrivate, "other")]);
    return { cluster, alice: cluster.signIn("alice"), bob: cluster.signIn("bob") };
  }

  test("gets the visitor's address as its caller", () => {
    const { cluster, alice, bob } = start();
    const { body } = cluster.call("POST /notes", { caller: alice });
    expect(body.caller).toBe("alice");
    expect(cluster.call("GET /notes/me", { caller: bob }).body).toBe("bob");
    expect(cluster.call("GET /notes", { caller: alice }).body).toEqual({ last: body.index });
    expect(cluster.call("GET /notes", { caller: bob }).body).toEqual({});
  });

  test.each(routes)("%s refuses strangers, and users of the store with any name", (route) => {
    const { cluster, alice } = start();
    expect(cluster.call(route)).toMatchObject(refused);
    for (const caller of ["root", "alice", `\xff${JSON.stringify(alice)}`])
      expect(cluster.call(route, { caller })).toMatchObject(refused);
  });

  test("is the only kind of route that learns a visitor's address", () => {
    const { cluster, alice } = start();
    expect(cluster.call("POST /notes/open", { caller: alice }).body.caller).toBeNull();
  });

  test("keeps each visitor's idempotency keys apart, also after a new sign-in", () => {
    const { cluster, alice, bob } = start();
    const idempotencyKey = "first";
    cluster.call("POST /notes/open", { idempotencyKey });
    cluster.call("POST /notes/open", { idempotencyKey, caller: "alice" });
    const first = cluster.call("POST /notes", { idempotencyKey, caller: alice });
    expect(first.body.caller).toBe("alice");
    expect(cluster.call("POST /notes", { idempotencyKey, caller: bob }).body.caller).toBe("bob");
    const caller = cluster.signIn("alice");
    expect(cluster.call("POST /notes", { idempotencyKey, caller })).toEqual(first);
  });

  test.each(routes)("%s refuses a session after seven days", async (route) => {
    const { cluster, alice: caller } = start();
    await cluster.advance(sessionMs - 1);
    expect(cluster.call(route, { caller }).status).toBe(200);
    await cluster.advance(1);
    expect(cluster.call(route, { caller })).toMatchObject(refused);
  });

  test.each(routes)("%s refuses ended sessions, and accepts a new one at once", (route) => {
    const { cluster, alice, bob } = start();
    const lastBefore = cluster.signIn("alice");
    cluster.call("DELETE /notes/sign-ins", { caller: alice });
    const firstAfter = cluster.signIn("alice");
    for (const caller of [alice, lastBefore])
      expect(cluster.call(route, { caller })).toMatchObject(refused);
    for (const caller of [firstAfter, bob])
      expect(cluster.call(route, { caller }).status).toBe(200);
    expect(cluster.call("GET /other/me", { caller: alice }).status).toBe(200);
  });

  test("gives an ended session no stored response, and stores no refusal of it", () => {
    const { cluster, alice: caller } = start();
    cluster.call("POST /notes", { caller, idempotencyKey: "before" });
    cluster.call("DELETE /notes/sign-ins", { caller });
    for (const idempotencyKey of ["before", "after"])
      expect(cluster.call("POST /notes", { caller, idempotencyKey })).toMatchObject(refused);
    const again = { caller: cluster.signIn("alice"), idempotencyKey: "after" };
    expect(cluster.call("POST /notes", again).status).toBe(200);
  });

  test("keeps sessions through a recovery, and can still end them", () => {
    const { cluster, alice, bob } = start();
    cluster.call("DELETE /notes/sign-ins", { caller: bob });
    const backup = cluster.backup();
    for (let count = 0; count < 50; count += 1) cluster.call("POST /notes", { caller: alice });
    const caller = cluster.signIn("alice");
    cluster.recover(backup);
    expect(cluster.call("GET /notes", { caller: bob })).toMatchObject(refused);
    expect(cluster.call("DELETE /notes/sign-ins", { caller }).status).toBe(204);
    expect(cluster.call("GET /notes", { caller })).toMatchObject(refused);
    expect(cluster.call("GET /notes", { caller: cluster.signIn("alice") }).status).toBe(200);
  });

  test("accepts a new sign-in after a restore, if the old cluster had ended the last one", () => {
    const { cluster, alice } = start();
    for (let count = 0; count < 50; count += 1) cluster.call("POST /notes", { caller: alice });
    cluster.call("DELETE /notes/sign-ins", { caller: alice });
    cluster.restore({ onto: "newContract" });
    const { body } = cluster.call("GET /notes", { caller: cluster.signIn("alice") });
    expect(body).toEqual({ last: 50 });
  });
});

test("a route cannot be both open and signedIn", () => {
  const declare = () => service("a", {}).query("GET /a", { open: true, signedIn: true }, () => 1);
  expect(declare).toThrow("both open and signedIn");
});

test("PUBLIC_ROUTES cannot list a signedIn route", () => {
  const services = [declareNotes(true)];
  expect(findPublicRoutesProblem(services, ["GET /notes"])).toContain("only served sealed");
  expect(openPublicRoutes(services, ["GET /notes"])).toEqual(services);
});

test("a visitor's request reaches the leader without a caller, and no user's name imitates it", () => {
  const visitor = { address: `0x${"ab".repeat(20)}`, index: 7, endsMs: 9 };
  const request = { caller: null, service: "service/a", idempotencyKey: "k", command: "[]" };
  expect(decodeRequest(encodeRequest({ ...request, visitor }))).toEqual({ ...request, visitor });
  const imitation = { ...request, caller: `\xff${JSON.stringify(visitor)}` };
  expect(decodeRequest(encodeRequest(imitation))).toEqual(imitation);
});
