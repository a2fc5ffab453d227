/** Runs a service's own code for one command. It writes only to a draft. */
import { z } from "zod";
import type { AdaptInput, AdaptResult } from "../stateMachine/backup/progress.ts";
import type { Admission } from "../stateMachine/private/queuedCalls.ts";
import { readSequence, type Transaction } from "../stateMachine/transaction.ts";
import { singleKey } from "../store/bytes.ts";
import type { FindCommand } from "./alias.ts";
import type { AnyService, Call } from "./anyService.ts";
import { recordFiredTimer } from "./chainTimers.ts";
import type { CallInputs, Command } from "./commandTypes.ts";
import type { Draft, DraftWrite } from "./draft.ts";
import { type Duty, findDraftDuty } from "./duties.ts";
import { parseInputAllowingSnakeCase } from "./fieldNames.ts";
import { giveUpAsRoot } from "./giveUp.ts";
import { beginHold, isPaymentHeld, release } from "./heldEffects.ts";
import { requireJson } from "./json.ts";
import { bindReplacedTables } from "./readOnlyTables.ts";
import { runReclaimRound } from "./reclaim.ts";
import { createRefuse, refuse } from "./refusal.ts";
import { fillRouteParams } from "./route.ts";
import {
  adoptNonces,
  keepTransactions,
  recordTransaction,
  updateKept,
} from "./sentTransactions.ts";

type ExecutionContext = {
  /** Nothing is written to the transaction before the service's code has ended. */
  readonly transaction: Pick<Transaction, "rights" | "caller" | "position" | "lookup">;
  readonly user: Admission["user"];
  readonly draft: Draft;
  readonly writes: readonly DraftWrite[];
  readonly context: object;
};

export function executeCommand(
  service: AnyService,
  findCommand: FindCommand,
  { transaction, user: caller, draft, writes, context }: ExecutionContext,
  command: Command,
): string {
  if (command[0] === "call") {
    const [, route, params, query, body] = command;
    const resolved = findCommand(route, body);
    const { call } = resolved;
    const sent = { route: fillRouteParams(route, params), body };
    const refuse = createRefuse(service, call, params);
    const inputs = parseInputs(call, { query, body: resolved.body });
    const request = { params, caller, refuse, sent, query: inputs.query, body: inputs.body };
    return encodeResult(call.run(Object.assign(context, request)), route);
  }
  if (command[0] === "report") {
    const [, name, input] = command;
    const declared = service.reports.get(name);
    if (declared === undefined) throw new Error(`${service.name} has no report named ${name}`);
    const report = { input: declared.schema.parse(input), member: transaction.caller };
    requireSynchronous(declared.run(Object.assign(context, { ...report, refuse })), name);
    return "204";
  }
  if (command[0] === "restored") {
    return encodeResult(runRestored(service, context, command[1]), service.name);
  }
  if (command[0] === "reclaim") {
    const [, round] = command;
    if (round.options.isForced) transaction.rights.requireRoot();
    const lastId = runReclaimRound(service, round, { context, countWrites: () => writes.length });
    return encodeResult(lastId, service.name);
  }
  if (command[0] === "give-up") {
    transaction.rights.requireRoot();
    giveUpAsRoot(draft, service, command[1]);
    return encodeResult(null, service.name);
  }
  if (command[0] === "release") {
    transaction.rights.requireRoot();
    release(draft, service.name, command[1], readSequence(transaction));
    return encodeResult(null, service.name);
  }
  if (command[0] === "move") throw new Error("a move runs none of the service's code");
  if (command[0] === "kept") {
    for (const [name, signed] of command[1]) updateKept(draft, service.name, name, signed);
    return "204";
  }
  const [kind, id] = command;
  const duty = findDraftDuty(draft, kind === "sent" ? "effect" : kind, id);
  if (kind === "sent") {
    if (duty === null) return refuse(410, "effect.done");
    const [, , nth, signed, chain = null, generation, minedCount = 0] = command;
    const pending = { id, nth, signed, chain, generation };
    if (adoptNonces(draft, service.name, pending, minedCount))
      beginHold(draft, service.name, readSequence(transaction));
    const isHeld = isPaymentHeld(draft, duty);
    const recorded = recordTransaction(draft, service.name, pending);
    return encodeResult(isHeld ? { ...recorded, isHeld } : recorded, service.name);
  }
  // This leader or an earlier one has already finished the timer or effect. The sender could not know that.
  if (duty === null) return "204";
  draft.delete("system", singleKey(duty.key));
  if (kind === "timer") {
    recordFiredTimer(draft, duty);
    finishTimer(service, duty, context);
  } else {
    keepTransactions(draft, duty);
    finishEffect(service, duty, Object.assign(context, { result: command[2] }));
  }
  return "204";
}

function runRestored(
  service: AnyService,
  context: object,
  { origin, carried, replaced }: AdaptInput,
): AdaptResult {
  let next: unknown;
  const additions = {
    origin,
    carried,
    replaced: bindReplacedTables(service, replaced),
    repeat(value: unknown) {
      next = value ?? null;
    },
  };
  const notes = service.restoring.run?.(Object.assign(context, additions));
  requireSynchronous(notes, `${service.name}: restored`);
  return { notes: z.array(z.string()).parse(notes ?? []), carried: next };
}

function finishTimer(service: AnyService, { name, input }: Duty, context: object): void {
  const declared = service.timers.get(name);
  if (declared === undefined) throw new Error(`${service.name} has no timer named ${name}`);
  requireSynchronous(
    declared.run(Object.assign(context, { input: declared.schema.parse(input) })),
    name,
  );
}

function finishEffect(service: AnyService, { name, input }: Duty, context: object): void {
  const declared = service.effects.get(name);
  if (declared === undefined) throw new Error(`${service.name} has no effect named ${name}`);
  requireSynchronous(
    declared.done(Object.assign(context, { input: declared.schema.parse(input) })),
    name,
  );
}

/**
 * Parses the inputs again at the leader, because the member that received the request may run a version with a
 * different schema.
 */
export function parseInputs(
  { options }: Call,
  { query, body }: Pick<CallInputs, "query" | "body">,
): Pick<CallInputs, "query" | "body"> {
  return {
    query:
      options.query === undefined ? undefined : parse(options.query, "query", query ?? undefined),
    body: options.body === undefined ? undefined : parse(options.body, "body", body),
  };
}

function parse(
  schema: NonNullable<Call["options"]["body"]>,
  part: string,
  input: unknown,
): unknown {
  const parsed = parseInputAllowingSnakeCase(schema, part, input);
  if ("data" in parsed) return parsed.data;
  return refuse(400, "request.invalid", { detail: parsed.problems.join("; "), ...parsed });
}

function encodeResult(result: unknown, description: string): string {
  requireSynchronous(result, description);
  if (result === undefined) return "204";
  requireJson(result, `${description}: the result`);
  return `200${JSON.stringify(result)}`;
}

export function requireSynchronous(result: unknown, description: string): void {
  if (result instanceof Promise) {
    // The promise would settle only after the log entry is written, so its outcome is ignored.
    result.catch(() => undefined);
    throw new Error(`${description} returned a promise: asynchronous work belongs in an effect`);
  }
}
