/**
 * A program that was written for a release finds the same names in every later one. `test/node/http/released` compares
 * the requests that routes accept, and the shapes of their responses.
 */
import { readFileSync } from "node:fs";
import { resolve } from "node:path";
import { expect, test } from "vitest";
import { variableNames } from "../../node/src/config/config.ts";
import { createApp } from "../../node/src/http/app.ts";
import { services } from "../../node/src/services/registry.ts";
import { registerNodeGauges } from "../../node/src/telemetry/gauges.ts";
import { createMetrics } from "../../node/src/telemetry/metrics.ts";
import manifest from "../../package.json" with { type: "json" };
import { commands } from "../../scripts/commands/table.ts";
import { fixture } from "../node/http/fixture.ts";
import { listExportedNames } from "../support/exportedNames.ts";
import * as offered from "../support/releasedInterface.ts";

const findMissing = (present: readonly string[], released: string): readonly string[] =>
  released.split(" ").filter((name) => name !== "" && !present.includes(name));

const app = createApp({ ...fixture(), services });

test("released npm scripts and node variables still exist", () => {
  expect(findMissing(Object.keys(manifest.scripts), offered.scripts)).toEqual([]);
  expect(findMissing(variableNames, offered.variables)).toEqual([]);
});

test("released metrics still exist", () => {
  const metrics = createMetrics();
  const room = { inFlight: () => 0, allowed: () => 0 };
  const calls = { writes: room, reads: room, watching: () => ({ calls: 0, watches: 0 }) };
  const nodeState = { member: null, chain: null } as Parameters<typeof registerNodeGauges>[1];
  // Only their names are asked for.
  registerNodeGauges(
    { ...metrics, gauge: (name) => metrics.gauge(name, () => 1) },
    nodeState,
    calls,
  );
  const present = [...metrics.render().matchAll(/^# TYPE (\S+)/gm)].map(([, name = ""]) => name);
  expect(findMissing(present, offered.metrics)).toEqual([]);
});

test.each(Object.entries(offered.exports))(
  "released exports of %s still exist",
  async (name, released) => {
    const entryPoints: Readonly<
      Record<string, { readonly types: string; readonly default?: string }>
    > = manifest.exports;
    const { default: built = "" } = entryPoints[name] ?? {};
    // The source, which may be newer than what was built.
    const source = built.replace("./dist/", "./").replace(/\.js$/, ".ts");
    const module = (await import(resolve(source))) as object;
    expect(findMissing(Object.keys(module), released)).toEqual([]);
  },
);

test.each(Object.entries(offered.types))("released types of %s still exist", (name, released) => {
  const entryPoints: Readonly<Record<string, { readonly types: string }>> = manifest.exports;
  const [, service = ""] = name.split("./services/");
  const { types = "" } = entryPoints[service === "" ? name : "./services/*"] ?? {};
  const source = types
    .replace("*", service)
    .replace("./dist/", "./")
    .replace(/\.d\.ts$/, ".ts");
  expect(findMissing(listExportedNames(readFileSync(source, "utf8")), released)).toEqual([]);
});

test("released commands and their options still exist", async () => {
  const present = new Map<string, readonly string[]>();
  for (const [name, row] of commands) {
    const command = (await row.options()).command();
    collectOptions(command, name);
  }
  function collectOptions(command: CliCommand, path: string): void {
    present.set(
      path,
      command.options.map(({ long, short }) => long ?? short ?? ""),
    );
    for (const one of command.commands) collectOptions(one, `${path} ${one.name()}`);
  }
  const missing = Object.entries(offered.options).flatMap(([path, released]) => {
    const options = present.get(path);
    if (options === undefined) return [path];
    return findMissing(options, released).map((option) => `${path} ${option}`);
  });
  expect(missing).toEqual([]);
});

type CliCommand = Awaited<
  ReturnType<(typeof commands extends ReadonlyMap<string, infer Row> ? Row : never)["options"]>
>["command"] extends () => infer Command
  ? Command
  : never;

type Schema = {
  readonly properties?: object;
  readonly anyOf?: readonly Schema[];
  readonly oneOf?: readonly Schema[];
  readonly allOf?: readonly Schema[];
};
type Operation = {
  readonly parameters?: readonly { readonly name: string }[];
  readonly requestBody?: { readonly content: Readonly<Record<string, { schema?: Schema }>> };
};

function listFields({ properties = {}, anyOf = [], oneOf = [], allOf = [] }: Schema): string[] {
  return [...Object.keys(properties), ...[...anyOf, ...oneOf, ...allOf].flatMap(listFields)];
}

test("released routes still exist, with their parameters and body fields", async () => {
  const { paths } = (await (await app.request("/openapi.json")).json()) as {
    readonly paths: Readonly<Record<string, Readonly<Record<string, Operation>>>>;
  };
  const missing = Object.entries(offered.routes).flatMap(([route, released]) => {
    const [method = "", path = ""] = route.split(" ");
    const operation = paths[path]?.[method.toLowerCase()];
    if (operation === undefined) return [route];
    const parameters = (operation.parameters ?? []).map(({ name }) => name);
    const bodies = Object.values(operation.requestBody?.content ?? {});
    const fields = bodies.flatMap(({ schema = {} }) => listFields(schema));
    return findMissing([...parameters, ...fields], released).map((name) => `${route}: ${name}`);
  });
  expect(missing).toEqual([]);
});

function listPaths(value: unknown, path = ""): string[] {
  if (typeof value !== "object" || value === null) return [path];
  const inside = Object.entries(value).flatMap(([name, one]) =>
    listPaths(one, path === "" ? name : `${path}.${name}`),
  );
  return path === "" ? inside : [path, ...inside];
}

test.each(Object.entries(offered.responseFields))(
  "released fields in the response to %s still exist",
  async (route, released) => {
    const [method = "", path = ""] = route.split(" ");
    const query = path === "/attestation" ? `?nonce=${"ab".repeat(32)}` : "";
    const response = await app.request(path.replace("{index}", "7") + query, { method });
    expect(response.status).toBe(200);
    expect(findMissing(listPaths(await response.json()), released)).toEqual([]);
  },
);
