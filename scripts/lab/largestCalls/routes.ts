/** The largest calls of all routes that a running node describes in its OpenAPI document. */
import { request } from "node:http";
import type { LargeCall } from "./call.ts";
import { hostileTexts } from "./hostileJson.ts";
import { largestValue, type Schema } from "./largestValue.ts";

type Document = { readonly paths: Readonly<Record<string, Readonly<Record<string, Operation>>>> };
type Operation = {
  readonly parameters?: readonly {
    readonly name: string;
    readonly in: string;
    readonly schema: Schema;
  }[];
  readonly requestBody?: {
    readonly content: Readonly<Record<string, { readonly schema?: Schema }>>;
  };
};
type Route = { readonly method: string; readonly path: string; readonly operation: Operation };

/** Maximum length of the URL, below the common limit for headers and URL. */
const urlBytesMax = 14_000;
/** The largest body that is sent. If a route allows more, one call of that size would take up the whole test. */
const bodyBytesCap = 8 * 1_024 * 1_024;

export async function routeCalls(url: string): Promise<readonly LargeCall[]> {
  const { paths } = (await (await fetch(`${url}/openapi.json`)).json()) as Document;
  const routes = Object.entries(paths).flatMap(([path, operations]) =>
    Object.entries(operations).map(([method, operation]) => {
      return { method: method.toUpperCase(), path, operation };
    }),
  );
  const names = await collectPathValues(url, routes);
  const calls: LargeCall[] = [];
  for (const route of routes) {
    const bodyBytesMax = await probeBodyLimit(url, route, names);
    calls.push(...generateCalls(route, names, bodyBytesMax));
  }
  return calls;
}

function generateCalls(
  { method, path, operation }: Route,
  names: ReadonlyMap<string, string>,
  bodyBytesMax: number,
): readonly LargeCall[] {
  const common = {
    target: `${method} ${path}`,
    protocol: "http",
    method,
    changesNothing: method === "GET",
    isEndless: false,
  } as const;
  const plainPath = fillPath(path, (name) => names.get(name) ?? "1");
  const queries = (operation.parameters ?? []).filter((parameter) => parameter.in === "query");
  const buildQuery = (parameters: typeof queries): string => {
    const bytesPerParameter = Math.floor(urlBytesMax / parameters.length);
    const pairs = parameters.map(({ name, schema }): [string, string] => {
      return [name, String(largestValue(schema, bytesPerParameter))];
    });
    return `${plainPath}?${new URLSearchParams(pairs).toString().slice(0, urlBytesMax)}`;
  };
  const urlVariants: (readonly [shape: string, path: string])[] = [
    ["as it is", plainPath],
    ...queries.map((parameter) => [`with ${parameter.name}`, buildQuery([parameter])] as const),
  ];
  if (queries.length > 1) urlVariants.push(["with all of its query", buildQuery(queries)]);
  if (path.includes("{")) {
    const count = path.split("{").length - 1;
    const longPath = fillPath(path, () => "1".repeat(urlBytesMax / count));
    urlVariants.push(["a long path", longPath]);
  }
  const [content] = Object.entries(operation.requestBody?.content ?? {});
  if (content === undefined) {
    return urlVariants.map(([shape, path]) => ({ ...common, shape, path, body: () => null }));
  }
  const [type, { schema = {} }] = content;
  const post = { ...common, path: plainPath };
  if (!type.includes("json")) {
    return [{ ...post, shape: "bytes", body: () => Buffer.alloc(bodyBytesMax, "a") }];
  }
  const makeBody = (bodySchema: Schema) => () =>
    Buffer.from(JSON.stringify(largestValue(bodySchema, bodyBytesMax)));
  const fields = Object.keys(schema.properties ?? {});
  return [
    { ...post, shape: "as described", body: makeBody(schema) },
    // Optional fields may be mutually exclusive in ways that the schema does not state.
    { ...post, shape: "required fields", body: makeBody(withoutOptional(schema)) },
    ...hostileTexts(fields, bodyBytesMax).map(({ shape, make }) => {
      return { ...post, shape, changesNothing: true, body: () => Buffer.from(make()) };
    }),
  ];
}

function withoutOptional({ properties = {}, required = [], ...schema }: Schema): Schema {
  const requiredProperties = Object.entries(properties).filter(([name]) => required.includes(name));
  return { ...schema, properties: Object.fromEntries(requiredProperties) };
}

function fillPath(path: string, getParameter: (name: string) => string): string {
  return path.replace(/\{(\w+)\}/g, (_, name: string) => encodeURIComponent(getParameter(name)));
}

/** Collects field values from a node's responses, to fill in path parameters of the same name. */
async function collectPathValues(
  url: string,
  routes: readonly Route[],
): Promise<ReadonlyMap<string, string>> {
  const names = new Map<string, string>();
  for (const { method, path } of routes) {
    if (method !== "GET" || path.includes("{")) continue;
    const response = await fetch(url + path, { signal: AbortSignal.timeout(responseMsMax) });
    const isJson = response.headers.get("content-type")?.includes("json") === true;
    if (!isJson || path === "/openapi.json") {
      await response.body?.cancel();
      continue;
    }
    JSON.stringify(await response.json(), (name, value: unknown) => {
      const isText = typeof value === "string" || typeof value === "number";
      if (isText && !names.has(name)) names.set(name, String(value));
      return value;
    });
  }
  return names;
}

const responseMsMax = 10_000;
/** No route allows a body of this length. The error message states the route's limit. */
const tooLongBytes = 2 ** 40;

/**
 * Finds a route's body size limit by announcing an oversized body.
 * @returns 1 MiB if the request is rejected for another reason
 */
function probeBodyLimit(
  url: string,
  { method, path, operation }: Route,
  names: ReadonlyMap<string, string>,
): Promise<number> {
  const fallback = 1_024 * 1_024;
  if (operation.requestBody === undefined) return Promise.resolve(0);
  return new Promise((resolve) => {
    const target = url + fillPath(path, (name) => names.get(name) ?? "1");
    const headers = { "content-length": tooLongBytes };
    const outgoing = request(target, { method, headers, agent: false, timeout: responseMsMax });
    outgoing.on("timeout", () => outgoing.destroy());
    outgoing.on("error", () => resolve(fallback));
    outgoing.on("close", () => resolve(fallback));
    outgoing.on("response", async (response) => {
      const text = Buffer.concat(await response.toArray().catch(() => [])).toString();
      const [, bytes] = /at most (\d+) bytes/.exec(text) ?? [];
      resolve(bytes === undefined ? fallback : Math.min(Number(bytes), bodyBytesCap));
      outgoing.destroy();
    });
    outgoing.flushHeaders();
  });
}
