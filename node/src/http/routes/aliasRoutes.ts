/**
 * Alias routes. A command goes to the leader as it was sent, because it may be signed. Any other request is rewritten
 * for the alias's target route, and handled by that route.
 */
import type { Context } from "hono";
import { type Alias, type Fields, resolveAlias, translateFields } from "../../framework/alias.ts";
import { formatProblem, isRefusal } from "../../framework/refusal.ts";
import { fillRouteParams, parseRoute } from "../../framework/route.ts";
import { clientWork } from "../../runtime/lib/clientWork.ts";
import { commandBytesMax } from "../../stateMachine/limits.ts";
import { readBody, tooLarge } from "../message/body.ts";
import { parseJsonBody } from "../message/jsonBody.ts";
import { problemType, RequestError } from "../message/problem.ts";
import { type HttpResponse, jsonResponseInSteps } from "../message/response.ts";
import { callCommand, type DeclaredCall, unlessTooDeep } from "./calls.ts";
import {
  type Bindings,
  type Endpoint,
  getCredentials,
  getQueryString,
  getServerResponse,
  type RouteDependencies,
} from "./endpoint.ts";
import { getPathParams } from "./serviceRoutes.ts";
import { withholdFailure } from "./withholdFailure.ts";

/** The app's own handler for requests. */
export type FetchHandler = (
  request: Request,
  env: Bindings["Bindings"],
) => Response | Promise<Response>;

/** @param endpoints the routes that aliases may stand for */
export function aliasRoutes(
  aliases: readonly Alias[],
  endpoints: readonly Endpoint[],
  dispatch: FetchHandler,
): readonly Endpoint[] {
  const calls = new Map(
    endpoints.flatMap(({ declared }) => (declared ? [[declared.call.route, declared]] : [])),
  );
  return aliases.map((alias): Endpoint => {
    const { method, path } = parseRoute(alias.route);
    return {
      method,
      path: path.replace(/:(\w+)/g, "{$1}"),
      about:
        "to" in alias
          ? `alias of ${alias.to}`
          : `alias of the route that its field ${alias.by} selects`,
      alias,
      handle: (dependencies, context) =>
        handleAlias(dependencies, alias, { calls, dispatch }, context).catch(refusalResponse),
    };
  });
}

/** Longest body that becomes a URL's query, about as long as a client could send. Longer ones are slow to convert. */
const queryBytesMax = 16 * 1_024;

type AliasTargets = {
  readonly calls: ReadonlyMap<string, DeclaredCall>;
  readonly dispatch: FetchHandler;
};

async function handleAlias(
  dependencies: RouteDependencies,
  alias: Alias,
  { calls, dispatch }: AliasTargets,
  context: Context<Bindings>,
): Promise<HttpResponse | Response> {
  const { req, env } = context;
  const isRead = req.method === "GET" || req.method === "HEAD";
  const body = isRead ? "" : await readBody(req.raw, commandBytesMax);
  const fields = await parseFields(body);
  const { to, mapResponse: reshape } = resolveAlias(alias, isRead ? req.query() : fields);
  if (parseRoute(to).method === "GET" && Buffer.byteLength(body) > queryBytesMax) {
    throw tooLarge(queryBytesMax);
  }
  const declared = calls.get(to);
  if (declared?.call.kind !== "command") {
    // If the response is reshaped, its Content-Length changes, so a HEAD request has to be dispatched as a GET.
    const isHead = req.method === "HEAD" && reshape === undefined;
    const response = await dispatch(
      rewriteRequest(alias, { to, declared, fields, isHead }, context),
      env,
    );
    if (reshape === undefined || response.status !== 200) return response;
    return clientWork.runSteps(jsonResponseInSteps(reshape((await response.json()) as never)));
  }
  const input = {
    params: getPathParams(context),
    search: getQueryString(context),
    credentials: getCredentials(context),
  };
  const idempotencyKey = req.header("idempotency-key") ?? null;
  return callCommand(dependencies, declared, { ...input, idempotencyKey, body, alias }).catch(
    (error: unknown) => withholdFailure(dependencies, error, getServerResponse(context)),
  );
}

function refusalResponse(error: unknown): HttpResponse {
  if (!isRefusal(error)) throw error;
  return { status: error.status, type: problemType, headers: {}, body: formatProblem(error) };
}

type AliasTarget = {
  readonly to: string;
  /** undefined for one of the node's own routes. */
  readonly declared: DeclaredCall | undefined;
  readonly fields: Fields;
  readonly isHead: boolean;
};

function rewriteRequest(
  alias: Alias,
  { to, declared, fields, isHead }: AliasTarget,
  { req }: Context,
): Request {
  const url = new URL(req.url);
  const { method, path } = parseRoute(to);
  const headers = new Headers(req.raw.headers);
  headers.delete("content-length");
  const { query: querySchema, body: bodySchema } = declared?.call.options ?? {};
  const inUrl = Object.fromEntries(url.searchParams);
  const params = resolvePathParams(path, [req.param(), fields, inUrl]);
  url.pathname = fillRouteParams(path, params);
  if (method === "GET") {
    // Translated separately first: merging a body of 100,000 fields takes long.
    const inBody = translateFields(alias, querySchema, fields) as Fields | undefined;
    const inQuery = translateFields(alias, querySchema, inUrl) as Fields | undefined;
    // Both objects include the default values, which must not overwrite a value that was given in the other object.
    const query = Object.keys(fields).length === 0 ? { ...inQuery } : { ...inQuery, ...inBody };
    // Parameters of the alias's path that the call's own path lacks belong into its query.
    const entries = Object.entries({ ...query, ...req.param() }).filter(
      ([name, value]) => value !== null && !Object.hasOwn(params, name),
    );
    const texts = entries.map(([name, value]): [string, string] => [name, toParamText(value)]);
    url.search = new URLSearchParams(texts).toString();
    headers.delete("content-type");
    return new Request(url, { method: isHead ? "HEAD" : "GET", headers });
  }
  headers.set("content-type", "application/json");
  const translatedBody = unlessTooDeep(() =>
    JSON.stringify(translateFields(alias, bodySchema, fields)),
  );
  return new Request(url, {
    method,
    headers,
    ...(translatedBody !== undefined && { body: translatedBody }),
  });
}

/** Parameters that the alias's path lacks come from the query or the body. @throws RequestError request.invalid */
function resolvePathParams(
  path: string,
  sources: readonly Fields[],
): Readonly<Record<string, string>> {
  const names = [...path.matchAll(/:(\w+)/g)].map(([, name = ""]) => name);
  const lookUp = (name: string) => sources.find((source) => Object.hasOwn(source, name))?.[name];
  const missing = names.find((name) => lookUp(name) === undefined || lookUp(name) === "");
  if (missing !== undefined) {
    const message = `${missing}: expected a value, as in ?${missing}=…`;
    throw new RequestError({ code: "request.invalid", name: missing }, message);
  }
  const texts = names.map((name) => [name, toParamText(lookUp(name))] as const);
  // URLs would resolve these as path segments.
  const dotSegment = texts.find(([, text]) => /^\.\.?$/.test(text));
  if (dotSegment !== undefined) {
    const message = `${dotSegment[0]}: expected a value other than "." or "..", got "${dotSegment[1]}"`;
    throw new RequestError({ code: "request.invalid", name: dotSegment[0] }, message);
  }
  return Object.fromEntries(texts);
}

/** If the value is neither a string nor a number, the target route rejects the resulting text. */
function toParamText(value: unknown): string {
  return typeof value === "object" ? unlessTooDeep(() => JSON.stringify(value)) : String(value);
}

/** Rejects with RequestError request.malformed; request.invalid if it is nested too deeply */
async function parseFields(body: string): Promise<Fields> {
  try {
    const parsed: unknown = body === "" ? {} : await parseJsonBody(body);
    if (typeof parsed === "object" && parsed !== null && !Array.isArray(parsed))
      return parsed as Fields;
  } catch (error) {
    if (!(error instanceof RequestError) || error.fault.code !== "request.notJson") throw error;
    // The error below covers this case.
  }
  throw new RequestError({ code: "request.malformed" }, "the body: expected a JSON object");
}
