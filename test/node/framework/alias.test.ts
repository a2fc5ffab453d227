/** Command aliases: the leader resolves an alias to its command, and receives the body as it was sent. */
import { expect, test } from "vitest";
import {
  type Alias,
  createCommandFinder,
  translateFields,
} from "../../../node/src/framework/alias.ts";
import { parseInputAllowingSnakeCase } from "../../../node/src/framework/fieldNames.ts";
import { service, z } from "../../../node/src/framework/service.ts";

const port = z.strictObject({ hostPort: z.int() });
const body = z.strictObject({
  containerSpec: z.strictObject({
    env: z.record(z.string(), z.string()),
    openPorts: z.array(port),
  }),
  restart: z.union([z.strictObject({ atMost: z.int() }), z.literal("never")]).optional(),
  byName: z.record(z.string(), port).optional(),
  hosts: z.array(port).max(3).optional(),
});
const boxes = service("boxes", {})
  .command("POST /boxes/:id", { body }, (c) => c.sent)
  .query("GET /boxes/:id", () => 0);
const alias: Alias = {
  route: "POST /old/:id",
  to: "POST /boxes/:id",
  names: { spec: "containerSpec" },
};

test("schema field names are translated at any depth, and client-chosen names are not", () => {
  const input = {
    spec: { env: { my_path: "a_b", open_ports: "1" }, open_ports: [{ host_port: 1 }] },
    restart: { at_most: 3 },
    by_name: { host_port: { host_port: 2 } },
  };
  const translated = {
    containerSpec: { env: { my_path: "a_b", open_ports: "1" }, openPorts: [{ hostPort: 1 }] },
    restart: { atMost: 3 },
    byName: { host_port: { hostPort: 2 } },
  };
  expect(translateFields(alias, body, input)).toEqual(translated);
  expect(body.safeParse(translated).success).toBe(true);
});

test("non-object input is left for the schema to refuse", () => {
  for (const input of [null, 7, "text", [{ spec: 1 }]]) {
    expect(translateFields(alias, body, input)).toBe(input);
  }
  expect(translateFields(alias, body, { spec: [null, 7] })).toEqual({ containerSpec: [null, 7] });
});

test("a command is found by its own route and by its alias, but a query is not", () => {
  const find = createCommandFinder(boxes, [
    alias,
    { route: "POST /read/:id", to: "GET /boxes/:id" },
  ]);
  const own = find("POST /boxes/:id", { spec: 1 });
  expect(own).toMatchObject({ call: { route: "POST /boxes/:id" }, body: { spec: 1 } });
  expect(find("POST /old/:id", { spec: 1 })).toEqual({ ...own, body: { containerSpec: 1 } });
  for (const other of ["POST /read/:id", "GET /boxes/:id", "constructor"]) {
    expect(() => find(other, {})).toThrow("call.unknown");
  }
});

test("field names are not translated in input that the schema would refuse anyway", () => {
  const fields = Object.fromEntries(Array.from({ length: 1_010 }, (_, nth) => [`k${nth}`, 1]));
  expect(() => translateFields(alias, body, { spec: { ...fields, open_ports: [] } })).toThrow(
    "request.invalid",
  );
  expect(translateFields(alias, body, { by_name: fields })).toEqual({ byName: fields });
  const tooManyHosts = Array.from({ length: 4 }, () => ({ host_port: 1 }));
  expect(translateFields(alias, body, { hosts: tooManyHosts })).toEqual({ hosts: tooManyHosts });
  expect(translateFields(alias, body, { hosts: tooManyHosts.slice(1) })).toEqual({
    hosts: tooManyHosts.slice(1).map(() => ({ hostPort: 1 })),
  });
  let deep: unknown = [];
  for (let depth = 0; depth < 100_000; depth += 1) deep = [deep];
  expect(translateFields(alias, body, { restart: deep })).toHaveProperty("restart");
});

test("a call's primary route accepts snake_case names, also for fields that are optional", () => {
  const input = { container_spec: { env: { my_path: "a" }, open_ports: [{ host_port: 1 }] } };
  expect(parseInputAllowingSnakeCase(body, "body", input)).toEqual({
    data: { containerSpec: { env: { my_path: "a" }, openPorts: [{ hostPort: 1 }] } },
  });
  const loose = z.looseObject({ hostPort: z.int().optional() });
  expect(parseInputAllowingSnakeCase(loose, "body", { host_port: 1 })).toEqual({
    data: { hostPort: 1 },
  });
  expect(parseInputAllowingSnakeCase(port, "body", { host_port: 1, hostPort: 2 })).toEqual({
    problems: [expect.stringContaining("host_port and hostPort are the same")],
  });
  expect(parseInputAllowingSnakeCase(port, "body", { host_port: "one" })).toEqual({
    problems: [expect.stringContaining("body.hostPort: expected")],
  });
});

test("a schema that contains itself, or that has an id, gets its fields at any depth", () => {
  const order = z.object({ dryRun: z.boolean().default(false) }).meta({ id: "order" });
  const tree = z.object({
    order: order.optional(),
    get subTrees() {
      return z.array(tree).default([]);
    },
  });
  const input = { sub_trees: [{ sub_trees: [{ order: { dry_run: true } }] }] };
  expect(parseInputAllowingSnakeCase(tree, "body", input)).toEqual({
    data: { subTrees: [{ subTrees: [{ order: { dryRun: true }, subTrees: [] }] }] },
  });
});

test("many unknown fields never hide a field in snake_case", () => {
  const order = z.object({ dryRun: z.boolean().default(false) });
  const parse = (count: number, more: object) => {
    const unknown = Object.fromEntries(Array.from({ length: count }, (_, nth) => [`k${nth}`, 1]));
    return parseInputAllowingSnakeCase(order, "body", { ...unknown, ...more });
  };
  expect(parse(500, { dry_run: true })).toEqual({ data: { dryRun: true } });
  expect(parse(5_000, { dryRun: true })).toEqual({ data: { dryRun: true } });
  expect(parse(5_000, { dry_run: true })).toEqual({
    problems: [expect.stringContaining("unknown fields")],
  });
});
