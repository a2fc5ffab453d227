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
const bodyBytesMost = 8 * 1_024 * 1_024;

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
    const bodyBytesMax = await bodyLimitOf(url, route, names);
    calls.push(...callsOf(route, names, bodyBytesMax));
  }
  return calls;
}

function callsOf(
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
  const plain = pathWith(path, (name) => names.get(name) ?? "1");
  const queries = (operation.parameters ?? []).filter((each) => each.in === "query");
  const queryOf = (parameters: typeof queries): string => {
    const share = Math.floor(urlBytesMax / parameters.length);
    const pairs = parameters.map(({ name, schema }): [string, string] => {
      return [name, String(largestValue(schema, share))];
    });
    return `${plain}?${new URLSearchParams(pairs).toString().slice(0, urlBytesMax)}`;
  };
  const inUrl: (readonly [shape: string, path: string])[] = [
    ["as it is", plain],
    ...queries.map((each) => [`with ${each.name}`, queryOf([each])] as const),
  ];
  if (queries.length > 1) inUrl.push(["with all of its query", queryOf(queries)]);
  if (path.includes("{")) {
    const count = path.split("{").length - 1;
    const long = pathWith(path, () => "1".repeat(urlBytesMax / count));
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
  const bodyOf = (bodySchema: Schema) => () =>
    Buffer.from(JSON.stringify(largestValue(bodySchema, bodyBytesMax)));
  const fields = Object.keys(schema.properties ?? {});
  return [
    { ...post, shape: "as described", body: bodyOf(schema) },
    // Optional fields may exclude one another in ways that no schema states.
    { ...post, shape: "required fields", body: bodyOf(withoutOptional(schema)) },
    ...hostileTexts(fields, bodyBytesMax).map(({ shape, make }) => {
      return { ...post, shape, changesNothing: true, body: () => Buffer.from(make()) };
    }),
  ];
}

function withoutOptional({ properties = {}, required = [], ...schema }: Schema): Schema {
  const kept = Object.entries(properties).filter(([name]) => required.includes(name));
  return { ...schema, properties: Object.fromEntries(kept) };
}

function pathWith(path: string, givenFor: (name: string) => string): string {
  return path.replace(/\{(\w+)\}/g, (_, name: string) => encodeURIComponent(givenFor(name)));
}

/** Names from a node's answers, for paths that need one. */
async function knownNames(
  url: string,
  routes: readonly Route[],
): Promise<ReadonlyMap<string, string>> {
  const names = new Map<string, string>();
  for (const { method, path } of routes) {
    if (method !== "GET" || path.includes("{")) continue;
    const answer = await fetch(url + path, { signal: AbortSignal.timeout(answerMsMax) });
    const isJson = answer.headers.get("content-type")?.includes("json") === true;
    if (!isJson || path === "/openapi.json") {
      await answer.body?.cancel();
      continue;
    }
    JSON.stringify(await answer.json(), (name, value: unknown) => {
      const isText = typeof value === "string" || typeof value === "number";
      if (isText && !names.has(name)) names.set(name, String(value));
      return value;
    });
  }
  return names;
}

const answerMsMax = 10_000;
/** No route allows a body of this length. The refusal says what is allowed. */
const tooLongBytes = 2 ** 40;

/** @returns 1 MiB if the refusal has another reason */
function bodyLimitOf(
  url: string,
  { method, path, operation }: Route,
  names: ReadonlyMap<string, string>,
): Promise<number> {
  const otherwise = 1_024 * 1_024;
  if (operation.requestBody === undefined) return Promise.resolve(0);
  return new Promise((resolve) => {
    const target = url + pathWith(path, (name) => names.get(name) ?? "1");
    const headers = { "content-length": tooLongBytes };
    const outgoing = request(target, { method, headers, agent: false, timeout: answerMsMax });
    outgoing.on("timeout", () => outgoing.destroy());
    outgoing.on("error", () => resolve(otherwise));
    outgoing.on("close", () => resolve(otherwise));
    outgoing.on("response", async (answer) => {
      const text = Buffer.concat(await answer.toArray().catch(() => [])).toString();
      const [, bytes] = /at most (\d+) bytes/.exec(text) ?? [];
      resolve(bytes === undefined ? otherwise : Math.min(Number(bytes), bodyBytesMost));
      outgoing.destroy();
    });
    outgoing.flushHeaders();
  });
}
