/** The OpenAPI entries of the optional services and of their aliases. */
import { expect, test } from "vitest";
import { createApp } from "../../../node/src/http/app.ts";
import { services } from "../../../node/src/services/registry.ts";
import { fixture } from "../http/fixture.ts";

type Operations = Readonly<
  Partial<Record<"get" | "put" | "post", { readonly parameters?: object; requestBody?: object }>>
>;
type Document = { readonly paths: Readonly<Record<string, Operations>> };

const appOptions = { ...fixture(), services };

async function fetchDocument(): Promise<Document> {
  const response = await createApp(appOptions).request("/openapi.json");
  expect(response.headers.get("content-type")).toBe("application/json");
  return (await response.json()) as Document;
}

test("an alias's OpenAPI entry has the input of its target route, under the alias's field names", async () => {
  const { paths } = await fetchDocument();
  expect(paths["/api/tokenomics/balance"]?.get?.parameters).toMatchObject([
    { name: "address", in: "query", required: true },
    { name: "consistency", in: "query" },
  ]);
  const requestSchema = (path: string, method: "put" | "post") => {
    const { requestBody } = paths[path]?.[method] ?? {};
    return (requestBody as { content: { "application/json": { schema: object } } }).content[
      "application/json"
    ].schema;
  };
  const querySchema = requestSchema("/api/nodes/query", "post");
  expect(querySchema).toMatchObject({
    properties: { minVram: { description: expect.stringContaining("MB") }, offset: {} },
  });
  expect(querySchema).not.toHaveProperty("properties.skip");
  expect(requestSchema("/api/idle-compute/devices", "post")).toMatchObject({
    properties: { whenIdle: { default: true } },
    required: expect.arrayContaining(["by"]),
  });
  const statusSchema = (status: string, field: object) => ({
    properties: { status: { const: status }, ...field },
  });
  expect(requestSchema("/api/jobs/{id}/status", "put")).toMatchObject({
    oneOf: expect.arrayContaining([
      expect.objectContaining({ required: expect.arrayContaining(["status", "worker"]) }),
      expect.objectContaining(statusSchema("expired", {})),
    ]),
  });
});

test("an alias that reshapes its target's response describes the new shape", async () => {
  const { paths } = await fetchDocument();
  const schema = ["responses", "200", "content", "application/json", "schema"];
  expect(paths["/api/nodes/{address}"]?.get).toHaveProperty([...schema, "properties", "vram"]);
  expect(paths["/api/reputation/{address}/jobs"]?.get).toHaveProperty(schema, {});
});

test("each query parameter that a summary names is declared", async () => {
  type Operation = { readonly summary: string; readonly parameters?: readonly { name: string }[] };
  const { paths } = await fetchDocument();
  const operations = Object.values(paths).flatMap((path) => Object.values(path)) as Operation[];
  const named = operations.flatMap(({ summary, parameters = [] }) =>
    [...summary.matchAll(/[?&](\w+)/g)].map(([, name]) => {
      return { summary, name, isDeclared: parameters.some((item) => item.name === name) };
    }),
  );
  expect(named.map(({ name }) => name)).toContain("tail");
  expect(named.filter(({ isDeclared }) => !isDeclared)).toEqual([]);
});
