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
/** Maximum body here. If a route allows more, one such call would take all of the time. */
const bodyBytesCap = 8 * 1_024 * 1_024;

export async function routeCalls(url: string): Promise<readonly LargeCall[]> {
  const { paths } = (await (await fetch(`${url}/openapi.json`)).json()) as Document;
  const routes = Object.entries(paths).flatMap(([path, operations]) =>
    Object.entries(operations).map(([method, operation]) => {
      return { method: method.toUpperCase(), path, operation };
    }),
  );
  const names = await knownNames(url, routes);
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
  const plain = fillPath(path, (name) => names.get(name) ?? "1");
  const queries = (operation.parameters ?? []).filter((each) => each.in === "query");
  const buildQuery = (parameters: typeof queries): string => {
    const share = Math.floor(urlBytesMax / parameters.length);
    const pairs = parameters.map(({ name, schema }): [string, string] => {
      return [name, String(largestValue(schema, share))];
    });
    return `${plain}?${new URLSearchParams(pairs).toString().slice(0, urlBytesMax)}`;
  };
  const inUrl: (readonly [shape: string, path: string])[] = [
    ["as it is", plain],
    ...queries.map((each) => [`with ${each.name}`, buildQuery([each])] as const),
  ];
  if (queries.length > 1) inUrl.push(["with all of its query", buildQuery(queries)]);
  if (path.includes("{")) {
    const count = path.split("{").length - 1;
    const long = fillPath(path, () => "1".repeat(urlBytesMax / count));
    inUrl.push(["a long path", long]);
  }
  const [content] = Object.entries(operation.requestBody?.content ?? {});
  if (content === undefined) {
    return inUrl.map(([shape, path]) => ({ ...common, shape, path, body: () => null }));
  }
  const [type, { schema = {} }] = content;
  const post = { ...common, path: plain };
  if (!type.includes("json")) {
    return [{ ...post, shape: "bytes", body: () => Buffer.alloc(bodyBytesMax, "a") }];
  }
  const makeBody = (bodySchema: Schema) => () =>
    Buffer.from(JSON.stringify(largestValue(bodySchema, bodyBytesMax)));
  const fields = Object.keys(schema.properties ?? {});
  return [
    { ...post, shape: "as described", body: makeBody(schema) },
    // Optional fields may exclude one another in ways that no schema states.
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

/** Names from a node's responses, for paths that need one. */
async function knownNames(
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
/** No route allows a body of this length. The refusal says what is allowed. */
const tooLongBytes = 2 ** 40;

/** @returns 1 MiB if the refusal has another reason */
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
