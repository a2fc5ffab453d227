/**
 * The format of a service's commands between members, and how the leader carries them out.
 *
 * A command is JSON: `["call", route, params, query, body]`, `["timer", id]`, `["effect", id, result]`, `["report",
 * name, input]` from the member that the request names, or `["sent", id, nth, signed, chain]` for a transaction that an
 * effect is about to send. The result is the answer: three digits of HTTP status, then the body. A refusal is a result
 * as well. So it waits until the state it was judged on is committed, and is kept under the idempotency key.
 */
import { EtcdError } from "../stateMachine/etcd/errors.ts";
import type { Handlers } from "../stateMachine/handlers.ts";
import type { Handler } from "../stateMachine/handlerTypes.ts";
import { entryBytesMax } from "../stateMachine/limits.ts";
import type { Request } from "../stateMachine/request.ts";
import type { Transaction } from "../stateMachine/transaction.ts";
import { bytesOf, type Interval, only, startingWith } from "../store/bytes.ts";
import { fromUtf8, toUtf8 } from "../store/utf8.ts";
import { type Alias, commandsOf, type FindCommand, readInAnyCase } from "./alias.ts";
import type { AnyService, Call } from "./anyService.ts";
import { contextOf } from "./context.ts";
import type { Cluster } from "./declarations.ts";
import { type Draft, draftOn } from "./draft.ts";
import { type Duty, dutyAt } from "./duties.ts";
import { isRefusal, problemOf, refuse, refusing } from "./refusal.ts";
import { requireCall } from "./rights.ts";
import { filled } from "./route.ts";
import { forgetSent, type OnChain, type Recorded, record } from "./sent.ts";
import { keyOf, placeOf } from "./tables.ts";

export type RequestParts = {
  readonly params: Readonly<Record<string, string>>;
  readonly query: unknown;
  readonly body: unknown;
};

export type Command =
  /** As the client sent it: the route may be an alias, and there is no body if the client sent none. */
  | readonly ["call", route: string, params: RequestParts["params"], query: unknown, body?: unknown]
  | readonly ["timer", id: string]
  | readonly ["report", name: string, input: unknown]
  | readonly ["sent", id: string, nth: number, signed: Recorded, chain?: OnChain]
  | readonly ["effect", id: string, result: unknown];

/** The leader's node as commands see it: its inputs and callbacks. */
export type Host = {
  /** The leader's URL. */
  readonly leader: () => string | null;
  readonly cluster: () => Cluster;
  /** Processor time in milliseconds, for measuring commands. */
  readonly nowMs: () => number;
  /** Runs a service's code, so marked that leftovers can be traced to the service. It may be cut off anywhere. */
  readonly within: <Result>(
    service: Pick<AnyService, "name" | "options">,
    run: () => Result,
  ) => Result;
  /** Called when `what` threw an exception. Nothing was written. */
  readonly onFailure: (service: string, what: string, error: unknown) => void;
  readonly onTaken: (service: string, what: string, ms: number) => void;
};

/** The services' command handlers, for the state machine. @param aliases other routes to the services' commands */
export function handlersOf(
  services: readonly AnyService[],
  host: Host,
  aliases: readonly Alias[] = [],
): Handlers {
  const handlers = services.map((service) => {
    return [nameOf(service), handlerOf(service, host, commandsOf(service, aliases))] as const;
  });
  return Object.fromEntries(handlers);
}

/** The keys of all fields that are `guarded` (written by services only) or `provable` (anyone gets proofs of them). */
export function keysThatAre(
  option: "guarded" | "provable",
  services: readonly Pick<AnyService, "name" | "fields">[],
): readonly Interval[] {
  return services.flatMap(({ name, fields }) =>
    Object.entries(fields).flatMap(([field, declared]) => {
      if (declared.options[option] !== true) return [];
      const place = placeOf(name, field, declared);
      return [declared.kind === "table" ? startingWith(place) : only(place)];
    }),
  );
}

/** All keys that services read. */
export function keysOfServices(
  services: readonly Pick<AnyService, "name" | "fields">[],
): readonly Interval[] {
  const root = bytesOf(keyOf(""));
  const elsewhere = services.flatMap(({ name, fields }) =>
    Object.entries(fields).flatMap(([field, declared]) => {
      const place = placeOf(name, field, declared);
      if (place.startsWith(root)) return [];
      return [declared.kind === "table" ? startingWith(place) : only(place)];
    }),
  );
  return [startingWith(root), ...elsewhere];
}

/** The prefix keeps services' names apart from etcd's commands. */
const nameOf = ({ name }: Pick<AnyService, "name">): string => `service/${name}`;

/** @param asked its `body` is undefined if the client sent none */
export function callOf(route: string, { params, query, body }: RequestParts): Command {
  const bare = ["call", route, params, query ?? null] as const;
  return body === undefined ? bare : [...bare, body];
}

export function requestFor(
  service: Pick<AnyService, "name">,
  command: Command,
  by: Pick<Request, "caller" | "idempotencyKey">,
): Request {
  return { ...by, service: nameOf(service), command: toUtf8(JSON.stringify(command)) };
}

export type Result = { readonly status: number; readonly body: string };

export function readResult(result: string): Result {
  return { status: Number(result.slice(0, 3)), body: fromUtf8(result.slice(3)) ?? "" };
}

function handlerOf(service: AnyService, host: Host, find: FindCommand): Handler {
  return (transaction, text, isRepeated) => {
    const command = JSON.parse(fromUtf8(text) ?? "") as Command;
    if (isRepeated) {
      // Only calls have an idempotency key, so this is a call.
      const [, route, , , body] = command as Extract<Command, readonly ["call", ...unknown[]]>;
      requireCall(transaction.rights, service, callNow(find, route, body));
      return { kind: "applied", result: "" };
    }
    const what = command[0] === "call" ? command[1] : `a ${command[0]}`;
    const beganMs = host.nowMs();
    const { draft, write, end } = draftOn(transaction, service.name);
    const context = contextOf(service, { draft, place: transaction.place }, host);
    try {
      const answer = host.within(service, () =>
        carryOut(service, find, { transaction, draft, context }, command),
      );
      write();
      const result = toUtf8(answer);
      if (result.length > entryBytesMax) throw new EtcdError("answerTooLarge");
      return { kind: "applied", result };
    } catch (error) {
      if (isRefusal(error)) {
        transaction.undo();
        return { kind: "applied", result: toUtf8(`${error.status}${problemOf(error)}`) };
      }
      host.onFailure(service.name, what, error);
      throw error;
    } finally {
      end();
      host.onTaken(service.name, what, host.nowMs() - beganMs);
    }
  };
}

/** A call that was answered once may be unknown to this version: then only its permission is checked. */
function callNow(
  find: FindCommand,
  route: string,
  body: unknown,
): Parameters<typeof requireCall>[2] {
  try {
    return find(route, body).call;
  } catch (error) {
    if (!isRefusal(error)) throw error;
    return { kind: "command", method: "", route, options: {} };
  }
}

/** null also if the caller is no longer a user: a certificate may outlive its user. */
function userOf({ caller, rights }: Pick<Transaction, "caller" | "rights">): string | null {
  try {
    rights.requireUser();
    return caller;
  } catch (error) {
    if (error instanceof EtcdError) return null;
    throw error;
  }
}

type At = {
  /** Nothing is written to the transaction before the service's code has ended. */
  readonly transaction: Pick<Transaction, "rights" | "caller">;
  readonly draft: Draft;
  readonly context: object;
};

function carryOut(
  service: AnyService,
  find: FindCommand,
  { transaction, draft, context }: At,
  command: Command,
): string {
  if (command[0] === "call") {
    const [, route, params, query, body] = command;
    const meant = find(route, body);
    const { call } = meant;
    requireCall(transaction.rights, service, call);
    const caller = userOf(transaction);
    const sent = { route: filled(route, params), body };
    const refuse = refusing(service, call, params);
    const request = { params, caller, refuse, sent, ...parsed(call, { query, body: meant.body }) };
    return answerOf(call.run(Object.assign(context, request)), `${service.name}: ${route}`);
  }
  if (command[0] === "report") {
    const [, name, input] = command;
    const declared = service.reports.get(name);
    if (declared === undefined) throw new Error(`${service.name} has no report named ${name}`);
    const report = { input: declared.schema.parse(input), member: transaction.caller };
    synchronous(declared.run(Object.assign(context, { ...report, refuse })), name);
    return "204";
  }
  const [kind, id] = command;
  const duty = dutyAt(draft, kind === "sent" ? "effect" : kind, id);
  if (kind === "sent") {
    if (duty === null) return refuse(410, "effect.done");
    const [, , nth, signed, chain = null] = command;
    return answerOf(record(draft, service.name, { id, nth, signed, chain }), service.name);
  }
  // Already done, by this leader or an earlier one. The sender could not know.
  if (duty === null) return "204";
  draft.delete("system", only(duty.key));
  if (kind === "timer") finishTimer(service, duty, context);
  else {
    forgetSent(draft, id);
    finishEffect(service, duty, Object.assign(context, { result: command[2] }));
  }
  return "204";
}

function finishTimer(service: AnyService, { name, input }: Duty, context: object): void {
  const declared = service.timers.get(name);
  if (declared === undefined) throw new Error(`${service.name} has no timer named ${name}`);
  synchronous(declared.run(Object.assign(context, { input: declared.schema.parse(input) })), name);
}

function finishEffect(service: AnyService, { name, input }: Duty, context: object): void {
  const declared = service.effects.get(name);
  if (declared === undefined) throw new Error(`${service.name} has no effect named ${name}`);
  synchronous(declared.done(Object.assign(context, { input: declared.schema.parse(input) })), name);
}

/** Parses again at the leader: the member that took the request may have another version's schema. */
export function parsed(
  { options }: Call,
  { query, body }: Pick<RequestParts, "query" | "body">,
): Pick<RequestParts, "query" | "body"> {
  return {
    query:
      options.query === undefined ? undefined : parse(options.query, "query", query ?? undefined),
    body: options.body === undefined ? undefined : parse(options.body, "body", body),
  };
}

function parse(
  schema: NonNullable<Call["options"]["body"]>,
  part: string,
  given: unknown,
): unknown {
  const read = readInAnyCase(schema, part, given);
  if ("data" in read) return read.data;
  return refuse(400, "request.invalid", { detail: read.problems.join("; "), ...read });
}

function answerOf(result: unknown, what: string): string {
  synchronous(result, what);
  if (result === undefined) return "204";
  const body = JSON.stringify(result);
  if (body === undefined) throw new Error(`${what} returned a ${typeof result}: expected JSON`);
  return `200${body}`;
}

function synchronous(result: unknown, what: string): void {
  if (result instanceof Promise) {
    // It would resolve after the entry was written.
    result.catch(() => undefined);
    throw new Error(`${what} returned a promise: what waits for the world belongs into an effect`);
  }
}
