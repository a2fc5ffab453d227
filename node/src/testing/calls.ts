/** Passes the calls of a test to the services of an in-memory cluster. */
import type { AnyService, Call } from "../framework/anyService.ts";
import { type Result, readResult, toCallCommand, toRequest } from "../framework/command.ts";
import { type LocalStore, querySteps, tableSteps } from "../framework/query.ts";
import { readRecovery } from "../framework/recovery.ts";
import { formatProblem, Refusal } from "../framework/refusal.ts";
import { encodeRequest, type Visitor } from "../stateMachine/request.ts";
import { finish } from "../store/steps.ts";
import type { Leader } from "./leader.ts";

/** `body` is the result, or the problem document of a refusal. */
// biome-ignore lint/suspicious/noExplicitAny: each test's expectations define the type
export type Answered = { readonly status: number; readonly body: any };

/** The inputs of a call. */
export type Asking = {
  readonly params?: Readonly<Record<string, string>>;
  readonly query?: unknown;
  readonly body?: unknown;
  readonly idempotencyKey?: string;
  /** The name of a user of the store, or a session from `signIn`. */
  readonly caller?: string | Visitor;
};

export function callService(
  services: readonly AnyService[],
  leader: Leader,
  route: string,
  options: Asking,
): Answered {
  const { definition, call } = findDeclaredCall(services, route);
  const { params = {}, query, body, caller, idempotencyKey = null } = options;
  const sender = typeof caller === "string" ? { caller } : { caller: null, visitor: caller };
  requirePathParams(params);
  if (call.kind === "raw") throw new Error(`${route} is a raw route: expected a call of fetch`);
  if (call.kind === "command") {
    const command = toCallCommand(route, { params, query, body });
    const request = toRequest(definition, command, { ...sender, idempotencyKey });
    const refusal = refuseAnchored(call, leader.localStore());
    return parseResponse(refusal ?? readResult(leader.execute(encodeRequest(request))));
  }
  const read = call.kind === "watch" ? tableSteps : querySteps;
  const sent = { params, query, body, ...sender };
  const { status, value } = finish(read(definition, call, sent, leader.localStore()));
  return { status, body: JSON.parse(status === 200 ? JSON.stringify(value) : String(value)) };
}

/** No request to a cluster can have these values. */
function requirePathParams(params: Readonly<Record<string, string>>): void {
  const [name] = Object.entries(params).find(([, text]) => /^\.{0,2}$/.test(text)) ?? [];
  if (name !== undefined) throw new Error(`${name}: a path parameter cannot be empty, "." or ".."`);
}

/** There are no hosts in memory, so an anchored command needs no wait. It is refused like in a cluster. */
function refuseAnchored({ options }: Call, { lookup }: LocalStore): Result | null {
  if (options.anchored === undefined) return null;
  if ((readRecovery(lookup)?.number ?? 0) <= options.anchored) return null;
  const detail = `the command accepts at most ${options.anchored} recoveries`;
  return toResult(new Refusal(409, "command.refused", { detail }));
}

function toResult(refusal: Refusal): Result {
  return { status: refusal.status, body: formatProblem(refusal) };
}

function findDeclaredCall(services: readonly AnyService[], route: string) {
  const declared = services.flatMap((definition) =>
    definition.calls.map((call: Call) => ({ definition, call })),
  );
  const match = declared.find(({ call }) => call.route === route);
  if (match !== undefined) return match;
  const routes = declared.map(({ call }) => call.route).join(", ");
  throw new Error(
    `no service declares "${route}": expected one of ${routes}, with the values in params`,
  );
}

function parseResponse({
  status,
  body,
}: {
  readonly status: number;
  readonly body: string;
}): Answered {
  return { status, body: body === "" ? undefined : JSON.parse(body) };
}
