import { expect, test } from "vitest";
import { service, z } from "../../../node/src/framework/service.ts";
import { inMemory } from "../../../node/src/testing/inMemory.ts";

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

test("a service cannot have both an effect and an anchored command, in either order", () => {
  const message = "desk has the anchored command POST /draw and the effect pay";
  expect(() => declare(0).effect("pay", z.null(), async () => null)).toThrow(message);
  const desk = service("desk", {});
  desk.effect("pay", z.null(), async () => null);
  expect(() => desk.command("POST /draw", { anchored: 0 }, run)).toThrow(message);
});

test("the in-memory cluster refuses an idempotency key, and a recovery too many", () => {
  const cluster = inMemory([declare(1)]);
  expect(cluster.call("POST /draw", { idempotencyKey: "k" })).toMatchObject({
    status: 400,
    body: { code: "idempotency.unsupported" },
  });
  cluster.recover(cluster.backup());
  expect(cluster.call("POST /draw").status).toBe(200);
  cluster.recover(cluster.backup());
  expect(cluster.call("POST /draw")).toMatchObject({
    status: 409,
    body: { code: "command.refused" },
  });
});
