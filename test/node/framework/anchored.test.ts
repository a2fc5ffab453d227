import { expect, test } from "vitest";
import { service, table, z } from "../../../node/src/framework/service.ts";
import { inMemory } from "../../../node/src/testing/inMemory.ts";
import { lots } from "../../support/services/lots.ts";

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
