/** Turns services into handlers of the state machine, and their commands (commandTypes.ts) into requests. */

import { writeCharges } from "../stateMachine/anonymousShare.ts";
import { EtcdError } from "../stateMachine/etcd/errors.ts";
import type { Handler, Handlers, Outcome } from "../stateMachine/handlerTypes.ts";
import { entryBytesMax } from "../stateMachine/limits.ts";
import { readAccount } from "../stateMachine/owners/ledger.ts";
import type { Tenant } from "../stateMachine/owners/rowKinds.ts";
import type { Admission } from "../stateMachine/private/queuedCalls.ts";
import { requireMemory } from "../stateMachine/quota.ts";
import type { Request } from "../stateMachine/request.ts";
import { recordProtection, type Transaction } from "../stateMachine/transaction.ts";
import { type Interval, prefixInterval, singleKey, toBytes } from "../store/bytes.ts";
import type { Steps } from "../store/steps.ts";
import { fromUtf8, toUtf8 } from "../store/utf8.ts";
import {
  admit,
  findOverdraft,
  type Hosted,
  hasOutsideInput,
  isUntried,
  requireReadyAgain,
  requireRoom,
  requireRunnable,
  requireSignInAtLeader,
  requireValidInput,
  runServiceStep,
  toCheckedRequest,
} from "./admission.ts";
import { type Alias, createCommandFinder, type FindCommand } from "./alias.ts";
import type { AnyService } from "./anyService.ts";
import { buildIndexes } from "./buildIndexes.ts";
import { chargeWrites, requireRoomForWrites } from "./charging.ts";
import type { CallInputs, Command, Host } from "./commandTypes.ts";
import { type CaughtFailure, createCommandContext } from "./context.ts";
import type { Budget } from "./declarations.ts";
import { createDraft, listFinalWrites } from "./draft.ts";
import { executeCommand } from "./executeCommand.ts";
import { requireReadable } from "./formatCheck.ts";
import { moveRows } from "./moveRows.ts";
import { createOverdraft } from "./overdraft.ts";
import { concealError, hasPrivateFields } from "./privateTables.ts";
import { formatProblem, isRefusal, isTemporaryRefusal, type Refusal } from "./refusal.ts";
import { requireCallPermission } from "./rights.ts";
import { fieldKey, serviceKey } from "./tables.ts";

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
  option: "provable" | "automatic",
  services: readonly Pick<AnyService, "name" | "fields">[],
): readonly Interval[] {
  return services.flatMap(({ name, fields }) =>
    Object.entries(fields).flatMap(([field, declared]) => {
      const setting = declared.options[option] ?? false;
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
  { caller, visitor, idempotencyKey }: Pick<Request, "caller" | "visitor" | "idempotencyKey">,
): Request {
  const text = toUtf8(JSON.stringify(command));
  return { caller, visitor, idempotencyKey, service: handlerName(service), command: text };
}

export type Result = { readonly status: number; readonly body: string };

export function readResult(result: string): Result {
  return { status: Number(result.slice(0, 3)), body: fromUtf8(result.slice(3)) ?? "" };
}

function createHandler(service: AnyService, host: Host, findCommand: FindCommand): Handler {
  const tenant: Tenant = `services/${service.name}`;
  const overdrafts = { calls: createOverdraft(tenant), duties: createOverdraft(tenant) };
  const hosted: Hosted = { service, tenant, host, findCommand, overdrafts, blockedBy: null };
  return function* (transaction, text, stage) {
    const command = JSON.parse(fromUtf8(text) ?? "") as Command;
    if (stage === "repeat") return checkRepetition(hosted, transaction, command);
    if (command[0] === "move") {
      moveRows(service, transaction, host.listOtherMembers?.() ?? []);
      return { kind: "applied", result: "204" };
    }
    const [kind] = command;
    const description = kind === "call" ? command[1] : `a ${kind}`;
    const startMs = host.nowMs();
    const isQueued = typeof stage === "object";
    let mayRefuse = !isQueued || isUntried(hosted, transaction, stage);
    try {
      requireRunnable(hosted, transaction);
      if (kind === "restored" && service.restoring.run !== null) {
        // A restore gives up on a hook that is refused, so the hook waits for the indexes.
        const rounds = buildIndexes(service, transaction.store);
        while (!host.runInServiceScope(service, () => rounds.next()).done) yield;
      }
      if (isQueued) {
        hosted.blockedBy = null;
        if (mayRefuse) requireRoom(hosted, transaction, command, { ...stage, isQueued });
        else requireReadyAgain(hosted, transaction, command, stage);
        mayRefuse = false;
      }
      const admission = isQueued ? stage : admit(hosted, transaction, command);
      if (stage === "admit" && hasOutsideInput(command)) {
        yield* requireValidInput(hosted, command);
        return { kind: "applied", result: "", admission };
      }
      return { kind: "applied", result: yield* run(hosted, transaction, command, admission) };
    } catch (error) {
      if (isQueued && !mayRefuse && isTemporaryRefusal(error)) {
        hosted.blockedBy = error;
        return { kind: "applied", result: error.message, admission: stage };
      }
      if (isRefusal(error)) return toRefusalOutcome(error, command);
      const concealed = concealError(service, error);
      host.onFailure(
        service.name,
        description,
        concealed,
        ["timer", "effect", "sent", "kept"].includes(kind),
      );
      throw concealed;
    } finally {
      host.onDuration(service.name, description, host.nowMs() - startMs);
    }
  };
}

/** Checks that the caller may still make a call whose response is stored. @throws EtcdError permissionDenied, userEmpty */
function checkRepetition(hosted: Hosted, transaction: Transaction, command: Command): Outcome {
  // Only calls have an idempotency key, so this is a call.
  const [, route, , , body] = command as Extract<Command, readonly ["call", ...unknown[]]>;
  const call = findCallOrPlaceholder(hosted.findCommand, route, body);
  requireCallPermission(transaction.rights, hosted.service, call);
  try {
    requireSignInAtLeader(hosted.service, call, transaction);
    return { kind: "applied", result: "" };
  } catch (error) {
    if (!isRefusal(error)) throw error;
    return toRefusalOutcome(error, command);
  }
}

/** @returns the response */
function* run(
  hosted: Hosted,
  transaction: Transaction,
  command: Command,
  { user, isAnonymous }: Admission,
): Steps<string> {
  const { service, host, findCommand } = hosted;
  const buffer = createDraft(transaction, service.name);
  const { draft, writes } = buffer;
  let budget: Budget = command[0] === "call" ? "share" : "reserve";
  const chargeTo = (chosen: Budget): void => {
    budget = chosen;
  };
  const caught: CaughtFailure[] = [];
  const context = createCommandContext(service, { draft, transaction, chargeTo, caught }, host);
  try {
    const response = yield* runServiceStep(hosted, () =>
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
    for (const { what, error } of caught)
      host.onFailure(service.name, what, concealError(service, error), false);
  }
}

/** @throws TemporaryRefusal anonymous.full; EtcdError noSpace */
function applyWithinQuota(
  hosted: Hosted,
  transaction: Transaction,
  command: Command,
  { writes, write }: ReturnType<typeof createDraft>,
  budget: Budget,
): void {
  const [{ service, tenant }, [kind]] = [hosted, command];
  const overdraft = findOverdraft(hosted, command);
  const beforeBytes = readAccount(transaction.store, tenant).bytes;
  const isPublic = !hasPrivateFields(service);
  // An effect has already happened. If its result were refused, it would happen again.
  const isFinishing = ["effect", "sent", "kept", "give-up", "release"].includes(kind);
  const mayRefuse = isPublic && !isFinishing;
  const charges = chargeWrites(transaction, writes, { budget, mayRefuse });
  if (isPublic && kind !== "reclaim" && kind !== "restored")
    requireRoomForWrites(transaction, writes, {
      tenant,
      overdraft: isFinishing ? overdraft : null,
      isReport: kind === "report",
    });
  // Each write takes memory until it is compacted, so reclaiming applies only the last one of each key.
  write(kind === "reclaim" ? listFinalWrites(writes) : writes);
  if (kind === "restored" && writes.length > 0) requireMemory(transaction);
  overdraft?.record(transaction, readAccount(transaction.store, tenant).bytes - beforeBytes);
  writeCharges(transaction, charges);
  if (writes.length > 0) recordProtection(transaction);
}

function toRefusalOutcome(refusal: Refusal, [kind]: Command): Outcome {
  // The leader retries a timer or an effect only if its command fails.
  if (kind === "timer" || kind === "effect")
    return { kind: "refused", reason: String(refusal.message) };
  const result = toUtf8(`${refusal.status}${formatProblem(refusal)}`);
  if (!isTemporaryRefusal(refusal)) return { kind: "applied", result };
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
