/** Calls every HTTP route that a member lists, with each value that could open something. */
import { setTimeout as pause } from "node:timers/promises";
import { livePath } from "../../../node/src/http/routes/live.ts";
import { directRoutes } from "../../../node/src/http/routes/table.ts";
import {
  type Caller,
  callJson,
  type HttpCall,
  type Received,
  runAll,
  sendHttp,
} from "./exchange.ts";
import { findMarkers, listSightings, type Sighting } from "./markers.ts";

export type Route = {
  readonly method: string;
  readonly path: string;
  readonly queryNames: readonly string[];
  readonly isWatch: boolean;
};

export type Values = {
  readonly byName: Readonly<Record<string, readonly string[]>>;
  /** For a parameter of a path that has no values under its name. */
  readonly ids: readonly string[];
};

type Operation = {
  readonly parameters?: readonly { readonly name: string; readonly in: string }[];
  readonly responses: Readonly<Record<string, { readonly content?: object }>>;
};
type OpenApi = { readonly paths: Readonly<Record<string, Readonly<Record<string, Operation>>>> };

/** The router and the OpenAPI document are made from one list, so the document has all the router's routes. */
export async function listRoutes(caller: Caller): Promise<readonly Route[]> {
  const { paths } = await callJson<OpenApi>(caller, "GET /openapi.json");
  const listed = Object.entries(paths).flatMap(([path, operations]) =>
    Object.entries(operations).map(([method, { parameters = [], responses }]) => ({
      method: method.toUpperCase(),
      path,
      queryNames: parameters.filter((each) => each.in === "query").map(({ name }) => name),
      isWatch: "text/event-stream" in (responses["200"]?.content ?? {}),
    })),
  );
  // These bypass the router. `crawlEtcd` calls those of the JSON gateway.
  const direct = directRoutes
    .filter(({ method }) => method === "GET")
    .map(({ method, path }) => ({ method, path, queryNames: [], isWatch: false }));
  return [...listed, ...direct];
}

export function crawlHttp(
  caller: Caller,
  routes: readonly Route[],
  values: Values,
): Promise<readonly Sighting[]> {
  const requests = routes.flatMap((route) =>
    listCalls(route, values).flatMap(({ way, ...call }, position) => {
      const place = `${route.method} ${route.path}${way}`;
      // Each member reports on itself, so all get the plain call. They take turns at the others.
      const isPlain =
        call.method === "GET" && [route.path, "/health?verbose=1"].includes(call.target);
      const urls = caller.urls.filter((_, at) => isPlain || at === position % caller.urls.length);
      return urls.map((url) => ({ url, place, call }));
    }),
  );
  return runAll(requests, async ({ url, place, call }) => {
    const { head, body } = await sendUntilAdmitted(url, caller, call);
    return listSightings({ caller: caller.name, place }, `${head}\n${body}`, call.target);
  });
}

/** A request that a busy member turns away has tested nothing. */
async function sendUntilAdmitted(url: string, caller: Caller, call: HttpCall): Promise<Received> {
  for (;;) {
    const received = await sendHttp(url, caller, call);
    if (!received.body.includes(':problem:overloaded"')) return received;
    await pause(100);
  }
}

type Call = HttpCall & { readonly way: string };

const socketHeaders = {
  connection: "upgrade",
  upgrade: "websocket",
  "sec-websocket-version": "13",
  "sec-websocket-key": btoa("sixteen letters."),
};

function listCalls({ method, path, queryNames, isWatch }: Route, values: Values): readonly Call[] {
  const paths = fillPath(path, values);
  // A write must not have a marker, which the caller could read back afterwards.
  if (method !== "GET") {
    const targets = paths.filter((target) => findMarkers(target).length === 0);
    return targets.flatMap((target) =>
      ["", "{}"].map((body) => ({ method, target, body, way: "" })),
    );
  }
  const queries = queryNames.flatMap((name) =>
    (values.byName[name] ?? ["1"]).map((value) => `?${name}=${value}`),
  );
  const plain = paths.flatMap((target) =>
    ["", ...queries].map((query) => ({ method, target: target + query, way: "" })),
  );
  const stream = (way: string, headers: Readonly<Record<string, string>>) =>
    paths.map((target) => ({ method, target, headers, isStream: true, way }));
  const events = { accept: "text/event-stream" };
  const fromStart = { "last-event-id": "1" };
  return [
    ...plain,
    ...(isWatch ? stream(" (events)", events) : []),
    ...(isWatch ? stream(" (events)", { ...events, ...fromStart }) : []),
    ...(isWatch || path === livePath
      ? stream(" (WebSocket)", { ...socketHeaders, ...fromStart })
      : []),
  ];
}

function fillPath(path: string, { byName, ids }: Values): readonly string[] {
  const [, name] = /\{(\w+)\}/.exec(path) ?? [];
  if (name === undefined) return [path];
  return (byName[name] ?? ids).map((value) => path.replaceAll(/\{\w+\}/g, value));
}
