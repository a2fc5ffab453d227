import { expect, test } from "vitest";
import { chooseTimerSuffix } from "../../../node/src/framework/chainTimers.ts";
import { service, table, z } from "../../../node/src/framework/service.ts";
import { toBytes } from "../../../node/src/store/bytes.ts";
import { inMemory } from "../../../node/src/testing/inMemory.ts";
import { lots } from "../../support/services/sealedBids.ts";

const run = () => null;
const declare = (anchored: unknown) =>
  service("desk", {}).command("POST /draw", { anchored: anchored as number }, run);

test.each([true, false, null, "0", -1, 0.5, 256, Number.NaN])(
  "anchored: %s is refused",
  (value) => {
    expect(() => declare(value)).toThrow(/desk: POST \/draw: expected anchored .* from 0 to 255/);
  },
);

test.each(["anchor", "isAnchored", "Anchored"])("the option %s is refused as a typo", (name) => {
  expect(() => service("desk", {}).command("POST /draw", { [name]: 0 }, run)).toThrow(
    `expected the option anchored, got "${name}"`,
  );
});

test("only a command can be anchored", () => {
  const [desk, options] = [() => service("desk", {}), { open: true, anchored: 0 }];
  expect(() => desk().query("GET /a", options, run)).toThrow("expected a command, got a query");
  expect(() => desk().watch("GET /a", run as never, options)).toThrow("got a watch");
  expect(() => desk().raw("POST /a", options, async () => new Response())).toThrow("got a raw");
});

test("an anchored command and an effect need a private table, in either order", () => {
  const send = async () => null;
  const late = () => declare(0).effect("pay", z.null(), send);
  expect(late).toThrow(/POST \/draw and the effect pay: expected a table with private: true/);
  const desk = service("desk", {});
  desk.effect("pay", z.null(), send);
  expect(() => desk.command("POST /draw", { anchored: 0 }, run)).toThrow("private: true");
});

test("in memory, a repeated bid counts once, and the lot closes by the chain's time and pays", async () => {
  const cluster = inMemory([lots], 0);
  const params = { id: "lamp" };
  const bid = (amount: number, idempotencyKey: string) =>
    cluster.call("POST /lots/:id/bids", { params, body: amount, idempotencyKey });
  cluster.call("PUT /lots/:id", { params, body: { endsMs: 1_000, seller: `0x${"5".repeat(40)}` } });
  expect([bid(7, "a").body, bid(7, "a").body]).toEqual([1, 1]);
  await cluster.advance(999);
  expect(bid(9, "b").body).toBe(2);
  cluster.simulateOutage(1);
  expect(bid(11, "c").body.code).toBe("lot.closed");
  await cluster.advance(0);
  await cluster.carryOutEffects();
  expect(cluster.transactions).toMatchObject([{ value: "9" }]);
});

test("after a recovery that has lost a bid, the lot is neither paid nor proved", async () => {
  const cluster = inMemory([lots], 0);
  const params = { id: "lamp" };
  cluster.call("PUT /lots/:id", { params, body: { endsMs: 1_000, seller: `0x${"5".repeat(40)}` } });
  cluster.call("POST /lots/:id/bids", { params, body: 7 });
  const backup = cluster.backup();
  cluster.call("POST /lots/:id/bids", { params, body: 9 });
  cluster.recover(backup);
  await cluster.advance(1_000);
  await cluster.carryOutEffects();
  expect(String(cluster.effects()[0]?.lastError)).toContain("accepts at most 0 recoveries");
  expect(cluster.transactions).toEqual([]);
  expect((await cluster.fetch("/lots/lamp/proof")).status).toBe(409);
});

test("no timer goes by the chain's time while a member of 0.7.0 may lead", () => {
  const choose = (version: string) => chooseTimerSuffix({ clock: "chain" }, () => toBytes(version));
  expect(() => choose("8")).toThrow(expect.objectContaining({ code: "members.behind" }));
  expect(choose("9")).toBe("-chain");
});

test("a timer's options must name the chain's clock", () => {
  const desk = service("desk", {});
  const timer = desk.timer("end", z.null(), () => undefined);
  desk.command("POST /draw", (c) => c.at(0, timer, null, { clock: "block" as "chain" }));
  expect(() => inMemory([desk]).call("POST /draw")).toThrow(
    'expected the options { clock: "chain" }',
  );
});

test("only a provable table or value has a proof route", () => {
  const fields = { a: table(z.int()), b: table(z.int(), { provable: true }) };
  expect(() => service("desk", fields).proof("GET /a/:id", "a")).toThrow("provable: true");
  expect(() => service("desk", fields).proof("GET /b", "b")).toThrow("with path parameters");
});

test("the in-memory cluster refuses a recovery too many", () => {
  const cluster = inMemory([declare(1)]);
  cluster.recover(cluster.backup());
  expect(cluster.call("POST /draw").status).toBe(200);
  cluster.recover(cluster.backup());
  expect(cluster.call("POST /draw")).toMatchObject({
    status: 409,
    body: { code: "command.refused" },
  });
});
