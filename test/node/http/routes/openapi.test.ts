import { Validator } from "@seriousme/openapi-schema-validator";
import { expect, test } from "vitest";
import { service, table, z } from "../../../../node/src/framework/service.ts";
import { createApp } from "../../../../node/src/http/app.ts";
import { services } from "../../../../node/src/services/registry.ts";
import { fixture } from "../fixture.ts";

type Operations = Readonly<
  Partial<Record<"get" | "put" | "post", { readonly parameters?: object; requestBody?: object }>>
>;
type Document = { readonly paths: Readonly<Record<string, Operations>> };

/** Rows that contain rows, a time, and types for which JSON has no schema. */
const node = z.object({
  name: z.string(),
  get children() {
    return z.array(node);
  },
});
const trees = service("trees", { trees: table(node) })
  .query("GET /trees/:id/of/:owner", { returns: node }, () => ({ name: "", children: [] }))
  .query("GET /trees", { query: z.object({ by: z.string(), at: z.string().optional() }) }, () => 0)
  .command("POST /trees", { body: node, returns: z.object({ at: z.date() }) }, () => ({
    at: new Date(0),
  }));

const appOptions = { ...fixture(), services: [...services, trees] };

async function fetchDocument(): Promise<Document> {
  const response = await createApp(appOptions).request("/openapi.json");
  expect(response.headers.get("content-type")).toBe("application/json");
  return (await response.json()) as Document;
}

test("the document is valid OpenAPI 3.1", async () => {
  const validator = new Validator();
  expect(await validator.validate({ ...(await fetchDocument()) })).toEqual({ valid: true });
  expect(validator.version).toBe("3.1");
});

test("the document lists exactly the routes that are served", async () => {
  const { paths } = await fetchDocument();
  const described = Object.entries(paths).flatMap(([path, operations]) =>
    Object.keys(operations).map((method) => `${method.toUpperCase()} ${path}`),
  );
  const served = createApp(appOptions).routes.filter(({ method }) => method !== "ALL");
  const routes = served.map(({ method, path }) => `${method} ${path.replace(/:(\w+)/g, "{$1}")}`);
  expect(described.sort()).toEqual(routes.sort());
  expect(described).toContain("PUT /flags/{name}");
});

test("a command's OpenAPI entry describes its body, its idempotency key and the permission that it needs", async () => {
  const { paths } = await fetchDocument();
  const put = paths["/flags/{name}"]?.put;
  expect(put).toMatchObject({
    tags: ["flags"],
    description: expect.stringContaining("write `dstack-cluster/flags`"),
    requestBody: {
      required: true,
      content: { "application/json": { schema: { required: ["on"] } } },
    },
  });
  const names = ["name", "Idempotency-Key", "forward"];
  expect(put).toMatchObject({ parameters: names.map((name) => ({ name })) });
  expect(paths["/increment"]?.post).toMatchObject({ requestBody: { required: false } });
});

test("a query's OpenAPI entry marks its required parameters", async () => {
  const { paths } = await fetchDocument();
  const parameters = paths["/trees"]?.get?.parameters;
  expect(parameters).toMatchObject([
    { name: "by", in: "query", required: true },
    { name: "at", in: "query", required: false },
    { name: "consistency", in: "query" },
  ]);
});

test("a recursive schema's references are relative to its place in the document", async () => {
  const document = await fetchDocument();
  const references = [...JSON.stringify(document).matchAll(/"\$ref":"#\/(paths[^"]+)"/g)];
  expect(references.length).toBeGreaterThan(0);
  for (const [, pointer = ""] of references) {
    const steps = pointer.split("/").map(decodeURIComponent);
    const names = steps.map((step) => step.replaceAll("~1", "/").replaceAll("~0", "~"));
    const found = names.reduce<unknown>((at, name) => (at as Document["paths"])[name], document);
    expect(found).toMatchObject({ properties: { children: { type: "array" } } });
  }
});
