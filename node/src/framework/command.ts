/**
 * The format in which members exchange a service's commands, and how the leader executes them.
 *
 * A command is JSON: `["call", route, params, query, body]`, `["timer", id]`, `["effect", id, result]`, `["report",
 * name, input]` from the member that the request names, or `["sent", id, nth, signed, chain, generation]` for a
 * transaction that an effect is about to send. At the end of a restore, the leader itself runs `["restored", input]`.
 * Members send `["reclaim", round]` to free space, and `["give-up", id]` at root's request.
 *
 * The result is the response: three digits of HTTP status, then the body. A refusal is also a result. Like any result,
 * it is returned only once the state that it was based on is committed, and it is stored under the idempotency key.
 * Only a `TemporaryRefusal` is not stored, such as that of a feature which some members lack until their upgrade.
 */

import { z } from "zod";
import { isCharged, writeCharges } from "../stateMachine/anonymousShare.ts";
import type { AdaptInput, AdaptResult } from "../stateMachine/backup/progress.ts";
import { ownersVersion, readClusterVersion } from "../stateMachine/clusterVersion.ts";
import { EtcdError } from "../stateMachine/etcd/errors.ts";
import type { Handler, Handlers, Outcome } from "../stateMachine/handlerTypes.ts";
import { entryBytesMax } from "../stateMachine/limits.ts";
import { readDropRecord } from "../stateMachine/owners/dropRecord.ts";
import type { Tenant } from "../stateMachine/owners/rowKinds.ts";
import { type Admission, listCallKeys } from "../stateMachine/private/queuedCalls.ts";
import { requireMemory } from "../stateMachine/quota.ts";
import type { Request } from "../stateMachine/request.ts";
import {
  isAnonymous,
  readSequence,
  recordProtection,
  type Transaction,
} from "../stateMachine/transaction.ts";
import { type Interval, prefixInterval, singleKey, toBytes } from "../store/bytes.ts";
import { fromUtf8, toUtf8 } from "../store/utf8.ts";
import {
  type Alias,
  createCommandFinder,
  type FindCommand,
  parseInputAllowingSnakeCase,
} from "./alias.ts";
import type { AnyService, Call } from "./anyService.ts";
import {
  chargeWrites,
  requireRoomForQueued,
  requireRoomForWrites,
  requireRoomInSharedTables,
  requireRoomToRun,
} from "./charging.ts";
import { createCommandContext } from "./context.ts";
import type { Budget, Cluster } from "./declarations.ts";
import { createDraft, type Draft, type DraftWrite, listFinalWrites } from "./draft.ts";
import { type Duty, dutyKey, findDraftDuty } from "./duties.ts";
import { type CheckedRequest, type OtherMember, requireReadable } from "./formatCheck.ts";
import { giveUpAsRoot } from "./giveUp.ts";
import {
  concealError,
  hasPrivateFields,
  requirePrivateCode,
  requirePrivateState,
} from "./privateTables.ts";
import { bindReplacedTables } from "./readOnlyTables.ts";
import { type ReclaimRound, runReclaimRound } from "./reclaim.ts";
import {
  createRefuse,
  formatProblem,
  isRefusal,
  isTemporaryRefusal,
  type Refusal,
  refuse,
  TemporaryRefusal,
} from "./refusal.ts";
import { requireCallPermission } from "./rights.ts";
import { fillRouteParams } from "./route.ts";
import {
  type ChainId,
  deleteTransactions,
  recordTransaction,
  type SignedVersions,
} from "./sentTransactions.ts";
import { fieldKey, serviceKey } from "./tables.ts";

export type CallInputs = {
  readonly params: Readonly<Record<string, string>>;
  readonly query: unknown;
  readonly body: unknown;
};

export type Command =
  /** As the client sent it: the route may be an alias, and there is no body if the client sent none. */
  | readonly ["call", route: string, params: CallInputs["params"], query: unknown, body?: unknown]
  | readonly ["timer", id: string]
  | readonly ["restored", input: AdaptInput]
  | readonly ["reclaim", round: ReclaimRound]
  | readonly ["give-up", id: string]
  | readonly ["report", name: string, input: unknown]
  | readonly [
      "sent",
      id: string,
      nth: number,
      signed: SignedVersions,
      chain?: ChainId,
      generation?: number,
    ]
  | readonly ["effect", id: string, result: unknown];

/** The leader's node as commands see it: its inputs and callbacks. */
export type Host = {
  /** The leader's URL. */
  readonly leader: () => string | null;
  readonly cluster: () => Cluster;
  /** For how much of the last `ms` this leader was able to serve. By default there are no outages. */
  readonly servedMsInLast?: (ms: number) => number;
  /** The members whose services differ from the leader's. By default there are none. */
  readonly listOtherMembers?: (() => readonly OtherMember[]) | undefined;
  /** Processor time in milliseconds, for measuring commands. */
  readonly nowMs: () => number;
  /**
   * Runs a service's code in a context that lets leftover async work be traced to the service. The code may be
   * interrupted at any point.
   */
  readonly runInServiceScope: <Result>(
    service: Pick<AnyService, "name" | "options">,
    run: () => Result,
  ) => Result;
  /** Called when the command that `description` describes has thrown an exception. Nothing was written. */
  readonly onFailure: (service: string, description: string, error: unknown) => void;
  readonly onDuration: (service: string, description: string, ms: number) => void;
};

/** The services' command handlers, for the state machine. @param aliases other routes to the services' commands */
export function createHandlers(
  services: readonly AnyService[],
  host: Host,
  aliases: readonly Alias[] = [],
): Handlers {
  const handlers = services.map((service) => {
    return [
      handlerName(service),
      createHandler(service, host, createCommandFinder(service, aliases)),
    ] as const;
  });
  return Object.fromEntries(handlers);
}

/** The keys of all fields that have this option. */
export function listKeysWithOption(
  option: "guarded" | "provable" | "automatic",
  services: readonly Pick<AnyService, "name" | "fields">[],
): readonly Interval[] {
  return services.flatMap(({ name, fields }) =>
    Object.entries(fields).flatMap(([field, declared]) => {
      const isImplied = option === "guarded" && hasPrivateFields({ fields });
      const setting = isImplied || (declared.options[option] ?? false);
      if (setting === false) return [];
      const prefix = fieldKey(name, field, declared);
      if (setting !== true) return setting.map((id) => singleKey(toBytes(prefix + toUtf8(id))));
      return [declared.kind === "table" ? prefixInterval(prefix) : singleKey(prefix)];
    }),
  );
}

/** All keys that services read. */
export function listServiceKeys(
  services: readonly Pick<AnyService, "name" | "fields">[],
): readonly Interval[] {
  const root = toBytes(serviceKey(""));
  const customKeyIntervals = services.flatMap(({ name, fields }) =>
    Object.entries(fields).flatMap(([field, declared]) => {
      const prefix = fieldKey(name, field, declared);
      if (prefix.startsWith(root)) return [];
      return [declared.kind === "table" ? prefixInterval(prefix) : singleKey(prefix)];
    }),
  );
  return [prefixInterval(root), ...customKeyIntervals];
}

/** The prefix keeps services' names apart from etcd's commands. */
const handlerName = ({ name }: Pick<AnyService, "name">): string => `service/${name}`;

/** The `body` is undefined if the client sent none. */
export function toCallCommand(route: string, { params, query, body }: CallInputs): Command {
  const withoutBody = ["call", route, params, query ?? null] as const;
  return body === undefined ? withoutBody : [...withoutBody, body];
}

export function toRequest(
  service: Pick<AnyService, "name">,
  command: Command,
  { caller, idempotencyKey }: Pick<Request, "caller" | "idempotencyKey">,
): Request {
  const text = toUtf8(JSON.stringify(command));
  return { caller, idempotencyKey, service: handlerName(service), command: text };
}

export type Result = { readonly status: number; readonly body: string };

export function readResult(result: string): Result {
  return { status: Number(result.slice(0, 3)), body: fromUtf8(result.slice(3)) ?? "" };
}

/** A loaded service at the leader. */
type Hosted = {
  readonly service: AnyService;
  readonly tenant: Tenant;
  readonly host: Host;
  readonly findCommand: FindCommand;
  /** Why the oldest queued call could not run. New calls get this refusal, instead of waiting behind it. */
  blockedBy: Refusal | null;
};

function createHandler(service: AnyService, host: Host, findCommand: FindCommand): Handler {
  const tenant: Tenant = `services/${service.name}`;
  const hosted: Hosted = { service, tenant, host, findCommand, blockedBy: null };
  return (transaction, text, stage) => {
    const command = JSON.parse(fromUtf8(text) ?? "") as Command;
    if (stage === "repeat") {
      // Only calls have an idempotency key, so this is a call.
      const [, route, , , body] = command as Extract<Command, readonly ["call", ...unknown[]]>;
      requireCallPermission(
        transaction.rights,
        service,
        findCallOrPlaceholder(findCommand, route, body),
      );
      return { kind: "applied", result: "" };
    }
    const [kind] = command;
    const description = kind === "call" ? command[1] : `a ${kind}`;
    const startMs = host.nowMs();
    const isQueued = typeof stage === "object";
    try {
      requireRunnable(hosted, transaction);
      if (isQueued) {
        hosted.blockedBy = null;
        requireRoomForQueued(transaction, tenant, stage);
        if (stage.term !== transaction.position.term) requireStillValid(hosted, command);
      }
      const admission = isQueued ? stage : admit(hosted, transaction, command);
      if (stage === "admit" && hasOutsideInput(command)) {
        requireValidInput(hosted, command);
        return { kind: "applied", result: "", admission };
      }
      return { kind: "applied", result: run(hosted, transaction, command, admission) };
    } catch (error) {
      if (isQueued && isTemporaryRefusal(error)) {
        hosted.blockedBy = error;
        return { kind: "applied", result: error.message, isTemporary: true };
      }
      if (isRefusal(error)) return toRefusalOutcome(error, command);
      const concealed = concealError(service, error);
      host.onFailure(service.name, description, concealed);
      throw concealed;
    } finally {
      host.onDuration(service.name, description, host.nowMs() - startMs);
    }
  };
}

/** Every other command continues work that is already committed, and is repeated until it succeeds. */
function hasOutsideInput([kind]: Command): boolean {
  return kind === "call" || kind === "report";
}

/** @throws TemporaryRefusal */
function requireRunnable({ service, tenant }: Hosted, { lookup, protection }: Transaction): void {
  requirePrivateState(service, lookup);
  requirePrivateCode(service, protection);
  if (readDropRecord(lookup, tenant).unfinished === null) return;
  const detail = `the data of ${tenant} are being dropped: ask root to repeat the drop`;
  throw new TemporaryRefusal(503, "drop.unfinished", { detail });
}

/** Throws if the service has no such call or report, or rejects its input */
function requireValidInput({ service, host, findCommand }: Hosted, command: Command): void {
  if (command[0] === "report") {
    const declared = service.reports.get(command[1]);
    if (declared === undefined)
      throw new Error(`${service.name} has no report named ${command[1]}`);
    host.runInServiceScope(service, () => declared.schema.parse(command[2]));
  }
  if (command[0] !== "call") return;
  const [, route, , query, sentBody] = command;
  const { call, body } = findCommand(route, sentBody);
  host.runInServiceScope(service, () => parseInputs(call, { query, body }));
}

/**
 * An earlier leader may have run a queued call without committing it. If a release that cannot run the call refused it,
 * that attempt would never be counted.
 *
 * @throws TemporaryRefusal
 */
function requireStillValid(hosted: Hosted, command: Command): void {
  try {
    requireValidInput(hosted, command);
  } catch {
    const detail = `the leader's release of ${hosted.service.name} cannot run a queued call of ${command[1]}: let a member lead that has the release which accepted it, or ask root to drop the queued calls`;
    throw new TemporaryRefusal(503, "private.unavailable", { detail });
  }
}

/** The checks before a command runs. For a private service, they include all that the operator can make fail. */
function admit(hosted: Hosted, transaction: Transaction, command: Command): Admission {
  const { service, tenant, findCommand, blockedBy } = hosted;
  const { store, rights } = transaction;
  const { term } = transaction.position;
  const call = command[0] === "call" ? findCommand(command[1], command[4]).call : null;
  if (call !== null) requireCallPermission(rights, service, call);
  const user = call === null ? null : findUser(transaction);
  const isAnonymous = hasAnonymousCause(transaction, command);
  if (!hasPrivateFields(service) || command[0] === "restored" || command[0] === "reclaim")
    return { term, user, isAnonymous, bytesMax: null };
  const request = toCheckedRequest(service, findCommand, command);
  requireReadable(hosted.host.listOtherMembers?.() ?? [], {
    request: request && { ...request, isDryRun: true },
    writes: [],
    readStored: () => null,
    // A member of an earlier release protects only the services that it runs.
    privateService: readClusterVersion(store) < ownersVersion ? service.name : undefined,
  });
  const isNewWork = hasOutsideInput(command);
  if (blockedBy !== null && isNewWork && listCallKeys(store.system, service.name).length > 0)
    throw blockedBy;
  const mayFreeSpace = !isNewWork || (call?.options.freesSpace ?? call?.method === "DELETE");
  if (!mayFreeSpace) requireRoomInSharedTables(transaction, service);
  const bytesMax = requireRoomToRun(transaction, tenant, { mayFreeSpace, isAnonymous });
  return { term, user, isAnonymous, bytesMax };
}

/** @returns the response */
function run(
  hosted: Hosted,
  transaction: Transaction,
  command: Command,
  { user, isAnonymous }: Admission,
): string {
  const { service, host, findCommand } = hosted;
  const buffer = createDraft(transaction, service.name);
  const { draft, writes } = buffer;
  let budget: Budget = command[0] === "call" ? "share" : "reserve";
  const chargeTo = (chosen: Budget): void => {
    budget = chosen;
  };
  const context = createCommandContext(
    service,
    { draft, position: transaction.position, sequence: readSequence(transaction), chargeTo },
    host,
  );
  try {
    const response = host.runInServiceScope(service, () =>
      executeCommand(service, findCommand, { transaction, user, draft, writes, context }, command),
    );
    const others = host.listOtherMembers?.() ?? [];
    if (others.length > 0) {
      requireReadable(others, {
        request: toCheckedRequest(service, findCommand, command),
        writes,
        readStored: (key) => transaction.get("data", key)?.value ?? null,
      });
    }
    applyWithinQuota(hosted, transaction, command, buffer, isAnonymous ? budget : "store");
    const result = toUtf8(response);
    if (result.length > entryBytesMax) throw new EtcdError("responseTooLarge");
    return result;
  } finally {
    buffer.end();
  }
}

/** @throws TemporaryRefusal anonymous.full; EtcdError noSpace */
function applyWithinQuota(
  { service, tenant }: Hosted,
  transaction: Transaction,
  [kind]: Command,
  { writes, write }: ReturnType<typeof createDraft>,
  budget: Budget,
): void {
  const isPublic = !hasPrivateFields(service);
  // An effect has already happened. If its result were refused, it would happen again.
  const isFinishing = kind === "effect" || kind === "sent" || kind === "give-up";
  const mayRefuse = isPublic && !isFinishing;
  const charges = chargeWrites(transaction, writes, { budget, mayRefuse });
  if (isPublic && kind !== "reclaim" && kind !== "restored")
    requireRoomForWrites(transaction, writes, { tenant, isFinishing });
  // Each write takes memory until it is compacted, so reclaiming applies only the last one of each key.
  write(kind === "reclaim" ? listFinalWrites(writes) : writes);
  if (kind === "restored" && writes.length > 0) requireMemory(transaction);
  writeCharges(transaction, charges);
  if (writes.length > 0) recordProtection(transaction);
}

/** A timer or an effect is charged like the command that has started it. */
function hasAnonymousCause(transaction: Transaction, [kind, id]: Command): boolean {
  if (kind === "call") return isAnonymous(transaction);
  if (kind !== "timer" && kind !== "effect") return false;
  return isCharged(transaction, { space: "system", key: dutyKey(kind, id) });
}

function toCheckedRequest(
  { name }: AnyService,
  findCommand: FindCommand,
  command: Command,
): CheckedRequest | null {
  if (command[0] !== "call") return null;
  const [, route, , query, sentBody] = command;
  const { call, body } = findCommand(route, sentBody);
  if (call.options.worksWithOlderMembers === true) return null;
  return { service: name, route: call.route, query, body, isDryRun: call.options.dryRun === true };
}

function toRefusalOutcome(refusal: Refusal, [kind]: Command): Outcome {
  const result = toUtf8(`${refusal.status}${formatProblem(refusal)}`);
  if (!isTemporaryRefusal(refusal)) return { kind: "applied", result };
  // The leader retries a timer or an effect only if its command fails.
  if (kind === "timer" || kind === "effect")
    return { kind: "refused", reason: String(refusal.message) };
  return { kind: "applied", result, isTemporary: true };
}

/**
 * A repeated request may be for a call that this version of the service no longer has. In that case, returns a
 * placeholder, so that the permission can still be checked.
 */
function findCallOrPlaceholder(
  findCommand: FindCommand,
  route: string,
  body: unknown,
): Parameters<typeof requireCallPermission>[2] {
  try {
    return findCommand(route, body).call;
  } catch (error) {
    if (!isRefusal(error)) throw error;
    return { kind: "command", method: "", route, options: {} };
  }
}

/**
 * Returns the caller's user name. Returns null for an anonymous caller, and also if the user was deleted, because a
 * certificate may outlive its user.
 */
function findUser({ caller, rights }: Pick<Transaction, "caller" | "rights">): string | null {
  try {
    rights.requireUser();
    return caller;
  } catch (error) {
    if (error instanceof EtcdError) return null;
    throw error;
  }
}

type ExecutionContext = {
  /** Nothing is written to the transaction before the service's code has ended. */
  readonly transaction: Pick<Transaction, "rights" | "caller">;
  readonly user: Admission["user"];
  readonly draft: Draft;
  readonly writes: readonly DraftWrite[];
  readonly context: object;
};

function executeCommand(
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
    return encodeResult(call.run(Object.assign(context, request)), `${service.name}: ${route}`);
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
  const [kind, id] = command;
  const duty = findDraftDuty(draft, kind === "sent" ? "effect" : kind, id);
  if (kind === "sent") {
    if (duty === null) return refuse(410, "effect.done");
    const [, , nth, signed, chain = null, generation] = command;
    return encodeResult(
      recordTransaction(draft, service.name, { id, nth, signed, chain, generation }),
      service.name,
    );
  }
  // This leader or an earlier one has already finished the timer or effect. The sender could not know that.
  if (duty === null) return "204";
  draft.delete("system", singleKey(duty.key));
  if (kind === "timer") finishTimer(service, duty, context);
  else {
    deleteTransactions(draft, id);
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
  const body = JSON.stringify(result);
  if (body === undefined)
    throw new Error(`${description} returned a ${typeof result}: expected JSON`);
  return `200${body}`;
}

function requireSynchronous(result: unknown, description: string): void {
  if (result instanceof Promise) {
    // The promise would settle only after the log entry is written, so its outcome is ignored.
    result.catch(() => undefined);
    throw new Error(`${description} returned a promise: asynchronous work belongs in an effect`);
  }
}
