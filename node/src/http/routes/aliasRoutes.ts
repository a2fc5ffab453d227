/**
 * Routes that stand for others. A command goes to the leader as it was sent, because it may be signed. Any other
 * request is rewritten for the route that it means, and answered by that.
 */
import type { Context } from "hono";
import { type Alias, type Fields, resolveAlias, translateFields } from "../../framework/alias.ts";
import { formatProblem, isRefusal } from "../../framework/refusal.ts";
import { fillRouteParams, parseRoute } from "../../framework/route.ts";
import { clientWork } from "../../runtime/lib/clientWork.ts";
import { commandBytesMax } from "../../stateMachine/limits.ts";
import { type Answer, answerSteps } from "../message/answer.ts";
import { readBody, tooLarge } from "../message/body.ts";
import { parse } from "../message/jsonBody.ts";
import { problemType, RequestError } from "../message/problem.ts";
import { callCommand, type Declared, unlessTooDeep } from "./calls.ts";
import { type Bindings, type Endpoint, type Parts, searchOf, shownIn } from "./endpoint.ts";
import { paramsIn } from "./serviceRoutes.ts";

/** The app's own handler for requests. */
type AnswerRequest = (request: Request, env: Bindings["Bindings"]) => Response | Promise<Response>;

/** @param endpoints the routes that aliases may stand for */
export function aliasRoutes(
  aliases: readonly Alias[],
  endpoints: readonly Endpoint[],
  answer: AnswerRequest,
): readonly Endpoint[] {
  const calls = new Map(
    endpoints.flatMap(({ declared }) => (declared ? [[declared.call.route, declared]] : [])),
  );
  return aliases.map((alias): Endpoint => {
    const { method, path } = parseRoute(alias.route);
    return {
      method,
      path: path.replace(/:(\w+)/g, "{$1}"),
      about: "to" in alias ? `as ${alias.to}` : `as the call that its ${alias.by} stands for`,
      alias,
      handle: (parts, context) =>
        answerAlias(parts, alias, { calls, answer }, context).catch(refusal),
    };
  });
}

/** Longest body that becomes a URL's query, about as long as a client could send. Longer ones take the node long. */
const queryBytesMax = 16 * 1_024;

type Ways = { readonly calls: ReadonlyMap<string, Declared>; readonly answer: AnswerRequest };

async function answerAlias(
  parts: Parts,
  alias: Alias,
  { calls, answer }: Ways,
  context: Context<Bindings>,
): Promise<Answer | Response> {
  const { req, env } = context;
  const isRead = req.method === "GET" || req.method === "HEAD";
  const body = isRead ? "" : await readBody(req.raw, commandBytesMax);
  const given = await fieldsIn(body);
  const { to, mapResponse: reshape } = resolveAlias(alias, isRead ? req.query() : given);
  if (parseRoute(to).method === "GET" && Buffer.byteLength(body) > queryBytesMax) {
    throw tooLarge(queryBytesMax);
  }
  const declared = calls.get(to);
  if (declared?.call.kind !== "command") {
    // An answer that is reshaped has another length.
    const isHead = req.method === "HEAD" && reshape === undefined;
    const own = await answer(meant(alias, { to, declared, given, isHead }, context), env);
    if (reshape === undefined || own.status !== 200) return own;
    return clientWork.runSteps(answerSteps(reshape((await own.json()) as never)));
  }
  const input = { params: paramsIn(context), search: searchOf(context), shown: shownIn(context) };
  const idempotencyKey = req.header("idempotency-key") ?? null;
  return callCommand(parts, declared, { ...input, idempotencyKey, body, alias });
}

function refusal(error: unknown): Answer {
  if (!isRefusal(error)) throw error;
  return { status: error.status, type: problemType, headers: {}, body: formatProblem(error) };
}

type Meant = {
  readonly to: string;
  /** undefined for one of the node's own routes. */
  readonly declared: Declared | undefined;
  readonly given: Fields;
  readonly isHead: boolean;
};

function meant(alias: Alias, { to, declared, given, isHead }: Meant, { req }: Context): Request {
  const url = new URL(req.url);
  const { method, path } = parseRoute(to);
  const headers = new Headers(req.raw.headers);
  headers.delete("content-length");
  const { query: querySchema, body: bodySchema } = declared?.call.options ?? {};
  const inUrl = Object.fromEntries(url.searchParams);
  const params = paramsOf(path, [req.param(), given, inUrl]);
  url.pathname = fillRouteParams(path, params);
  if (method === "GET") {
    // Translated separately first: merging a body of 100,000 fields takes long.
    const inBody = translateFields(alias, querySchema, given) as Fields | undefined;
    const inQuery = translateFields(alias, querySchema, inUrl) as Fields | undefined;
    // Both have the defaults, which must not replace what the other one was given.
    const query = Object.keys(given).length === 0 ? { ...inQuery } : { ...inQuery, ...inBody };
    // Parameters of the alias's path that the call's own path lacks belong into its query.
    const entries = Object.entries({ ...query, ...req.param() }).filter(
      ([name, value]) => value !== null && !Object.hasOwn(params, name),
    );
    const texts = entries.map(([name, value]): [string, string] => [name, textOf(value)]);
    url.search = new URLSearchParams(texts).toString();
    headers.delete("content-type");
    return new Request(url, { method: isHead ? "HEAD" : "GET", headers });
  }
  headers.set("content-type", "application/json");
  const sent = unlessTooDeep(() => JSON.stringify(translateFields(alias, bodySchema, given)));
  return new Request(url, { method, headers, ...(sent !== undefined && { body: sent }) });
}

/** Parameters that the alias's path lacks come from the query or the body. @throws RequestError request.invalid */
function paramsOf(path: string, sources: readonly Fields[]): Readonly<Record<string, string>> {
  const names = [...path.matchAll(/:(\w+)/g)].map(([, name = ""]) => name);
  const lookUp = (name: string) => sources.find((source) => Object.hasOwn(source, name))?.[name];
  const missing = names.find((name) => lookUp(name) === undefined || lookUp(name) === "");
  if (missing !== undefined) {
    const message = `${missing}: expected one, as in ?${missing}=…`;
    throw new RequestError({ code: "request.invalid", name: missing }, message);
  }
  const texts = names.map((name) => [name, textOf(lookUp(name))] as const);
  // URLs would resolve these as path segments.
  const dots = texts.find(([, text]) => /^\.\.?$/.test(text));
  if (dots !== undefined) {
    const message = `${dots[0]}: expected one, got "${dots[1]}"`;
    throw new RequestError({ code: "request.invalid", name: dots[0] }, message);
  }
  return Object.fromEntries(texts);
}

/** If the value is neither text nor a number, the route itself refuses this text. */
function textOf(value: unknown): string {
  return typeof value === "object" ? unlessTooDeep(() => JSON.stringify(value)) : String(value);
}

/** @throws by its promise: RequestError request.malformed; request.invalid if it is nested too deeply */
async function fieldsIn(body: string): Promise<Fields> {
  try {
    const read: unknown = body === "" ? {} : await parse(body);
    if (typeof read === "object" && read !== null && !Array.isArray(read)) return read as Fields;
  } catch (error) {
    if (!(error instanceof RequestError) || error.fault.code !== "request.notJson") throw error;
    // The error below covers this case.
  }
  throw new RequestError({ code: "request.malformed" }, "the body: expected a JSON object");
}
