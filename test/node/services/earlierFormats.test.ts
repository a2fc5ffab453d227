/**
 * The leader refuses what another member's schemas would reject (framework/formatCheck.ts). These tests fail if a
 * built-in service changes in a way that this check cannot see.
 */
import { join } from "node:path";
import { expect, test } from "vitest";
import { z } from "zod";
import type { AnyService } from "../../../node/src/framework/anyService.ts";
import { describeFormats, type Format, listSchemas } from "../../../node/src/framework/formats.ts";
import { service } from "../../../node/src/framework/service.ts";
import type { JsonSchema } from "../../../node/src/framework/validation.ts";
import { readEarlierFormats } from "../../../node/src/services/earlierFormats.ts";
import { createEarlierFormats } from "../../../node/src/services/load.ts";
import { services } from "../../../node/src/services/registry.ts";
import { temporaryFolder } from "../../support/folders.ts";
import { hasCommit, unpackRelease } from "../../support/releasedSources.ts";

const commits = { "0.1.0": "e48c7c7e", "0.2.0": "4838b3b4" };
const isRequest = ({ kind }: Pick<Format, "kind">) => kind === "body" || kind === "query";

test("the recorded formats are those that the releases' sources declare", async (context) => {
  context.skip(!Object.values(commits).every(hasCommit), "needs a clone with all history");
  const folder = temporaryFolder();
  const releasesByFormat = new Map<string, string[]>();
  for (const [release, commit] of Object.entries(commits)) {
    const registry = join(await unpackRelease(commit, folder), "node/src/services/registry.ts");
    const released: { readonly services: readonly AnyService[] } = await import(registry);
    for (const format of describeFormats(released.services)) {
      const text = JSON.stringify(format);
      releasesByFormat.set(text, [...(releasesByFormat.get(text) ?? []), release]);
    }
  }
  const lines = [...releasesByFormat].map(
    ([text, releases]) => `${JSON.stringify({ releases, ...JSON.parse(text) })}\n`,
  );
  await expect(lines.join("")).toMatchFileSnapshot(
    "../../../node/src/services/earlierFormats.jsonl",
  );
}, 120_000);

test("the recorded formats do not apply to a user's service that replaces a built-in one", () => {
  const replaced = services.map((each) => (each.name === "flags" ? service("flags", {}) : each));
  const names = createEarlierFormats(replaced)
    .readLast()
    .map((format) => format.service);
  expect(names).toContain("jobs");
  expect(names).not.toContain("flags");
});

test("every format can be turned back into a schema", () => {
  const formats = [
    describeFormats(services),
    readEarlierFormats("0.1.0"),
    readEarlierFormats("0.2.0"),
  ];
  for (const { schema } of formats.flat()) z.fromJSONSchema(schema, { registry: z.registry() });
});

/** The parts of a schema whose rules are code, which JSON Schema cannot describe. */
function listOpaqueParts(schema: z.ZodType): readonly string[] {
  const parts: string[] = [];
  const opaqueTypes = ["any", "unknown", "custom", "transform", "pipe", "catch"];
  z.toJSONSchema(schema, {
    io: "input",
    unrepresentable: "any",
    override({ zodSchema, path }) {
      const { type, checks = [] } = zodSchema._zod.def;
      const isRefined = checks.some((check) => check._zod.def.check === "custom");
      if (isRefined || opaqueTypes.includes(type))
        parts.push(path.filter((step) => step !== "properties").join("."));
    },
  });
  return parts;
}

test("stored data has no rules that the formats cannot describe, except for the known ones", () => {
  const opaque = services
    .flatMap(listSchemas)
    .filter((declared) => !isRequest(declared))
    .flatMap(({ name, schema, hasUpgrade }) =>
      [...listOpaqueParts(schema), ...(hasUpgrade ? ["upgrade"] : [])].map(
        (part) => `${name} ${part}`,
      ),
    );
  // Never loosen one of these rules, because older members would fail on the new values. Add a field instead.
  expect([...new Set(opaque)].toSorted()).toMatchInlineSnapshot(`
    [
      "dstack-cluster/deployments/deployments/ name",
      "dstack-cluster/deployments/deployments/ spec.env",
      "dstack-cluster/deployments/formers/ spec.env",
      "dstack-cluster/deployments/formers/ spec.uses.items",
      "dstack-cluster/deployments/replicas/ deployment",
      "dstack-cluster/deployments/undoable/ before.spec.env",
      "dstack-cluster/deployments/undoable/ name",
      "dstack-cluster/deployments/versions/ spec.env",
      "dstack-cluster/deployments/versions/ spec.uses.items",
      "dstack-cluster/deployments/volumes/ deployment",
    ]
  `);
});

/** Maps each field's path to whether the object that holds it rejects unknown fields. */
function listFields(
  schema: JsonSchema | boolean | undefined,
  path = "",
): ReadonlyMap<string, boolean> {
  if (typeof schema !== "object") return new Map();
  const {
    properties = {},
    additionalProperties,
    items,
    anyOf = [],
    oneOf = [],
    allOf = [],
  } = schema;
  const isStrict = additionalProperties === false;
  const nested = [additionalProperties, items, schema.prefixItems, anyOf, oneOf, allOf].flat();
  return new Map([
    ...Object.entries(properties).flatMap(([name, field]) => [
      [`${path}.${name}`, isStrict] as const,
      ...listFields(field, `${path}.${name}`),
    ]),
    ...nested.flatMap((inner) => [...listFields(inner, path)]),
  ]);
}

test("everything that is new since 0.2.0 is refused while a member lacks it, except for the known additions", () => {
  const released = readEarlierFormats("0.2.0");
  const ignored = describeFormats(services).flatMap((current) => {
    const { kind, name, schema } = current;
    const before = released.find(
      (format) =>
        format.service === current.service && format.kind === kind && format.name === name,
    );
    if (before === undefined) return ["table", "value", "query"].includes(kind) ? name : [];
    const knownFields = listFields(before.schema);
    const parentOf = (path: string) => path.slice(0, path.lastIndexOf("."));
    return [...listFields(schema)]
      .filter(([path, isStrict]) => !isStrict && !knownFields.has(path))
      .filter(([path]) => parentOf(path) === "" || knownFields.has(parentOf(path)))
      .map(([path]) => `${name} ${path}`);
  });
  // Members of 0.2.0 ignore these tables and fields, and drop such a field when they rewrite its row. Add to this list
  // only if that is harmless, or if the data is written only for a request that those members reject.
  expect([...new Set(ignored)].toSorted()).toEqual([
    // The queries `?replace` and `?resolve`. Only the leader reads them, and they write nothing of a new format.
    "POST /api/v1/deployments",
    "POST /api/v1/deployments/:/plan",
    "POST /deploy",
    "PUT /api/v1/deployments/:",
    "dstack-cluster/deployments/members/ .name",
    // These four are written only for specs with `health.kind: "image"`, `project` or `login`, which those members reject.
    "dstack-cluster/deployments/replicas/ .hasImageCheck",
    "dstack-cluster/deployments/replicas/ .listening",
    "dstack-cluster/deployments/replicas/ .login",
    "dstack-cluster/deployments/volumes/ .project",
    "dstack-cluster/jobs/book-versions/",
    // Only a restore writes it, which needs all members to be upgraded.
    "dstack-cluster/jobs/jobs/ .former",
    // An old table that the service `content` now reads too.
    "dstack-cluster/workers/workers/",
  ]);
});

test("only the known commands are exempt from the check of requests", () => {
  const exempt = services.flatMap(({ calls }) =>
    calls.filter(({ options }) => options.worksWithOlderMembers).map(({ route }) => route),
  );
  expect(exempt).toEqual(["POST /api/v1/jobs/:id/complete", "POST /api/v1/jobs/:id/log"]);
});
