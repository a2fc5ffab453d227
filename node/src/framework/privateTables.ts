/** The rules for a service that has private tables (docs/build/private-state.md). */

import { ClusterError, replaceMessage, showsErrors } from "../errors.ts";
import { EtcdError, errors } from "../stateMachine/etcd/errors.ts";
import type { Lookup } from "../stateMachine/etcd/rights.ts";
import type { Protection } from "../stateMachine/owners/protection.ts";
import { toBytes } from "../store/bytes.ts";
import { isPrivateKey, privateStateKey } from "../store/privateKeys.ts";
import { TemporaryRefusal } from "./refusal.ts";
import type { FieldOptions, Fields } from "./tables.ts";

type Declared = { readonly name: string; readonly fields: Fields };

/** Cached, because every call of a service needs it. */
const isPrivateByFields = new WeakMap<Fields, boolean>();

export function hasPrivateFields({ fields }: Pick<Declared, "fields">): boolean {
  let isPrivate = isPrivateByFields.get(fields);
  if (isPrivate !== undefined) return isPrivate;
  isPrivate = Object.values(fields).some(({ options }) => options.private === true);
  isPrivateByFields.set(fields, isPrivate);
  return isPrivate;
}

/** @throws Error if the options would show a private field, or put another field among the private keys */
export function requireValidPrivacy(description: string, options: FieldOptions): void {
  if (isPrivateKey(toBytes(`${options.key}/`)))
    throw new Error(`${description}: its key is reserved: expected the option private instead`);
  if (options.private !== true) return;
  const conflict = (["key", "provable", "automatic"] as const).find(
    (option) => (options[option] ?? false) !== false,
  );
  if (conflict !== undefined)
    throw new Error(`${description} is private, so it cannot have the option ${conflict}`);
}

/** Until private keys are protected, root could have written the rows. @throws TemporaryRefusal */
export function requirePrivateState(service: Declared, lookup: Lookup): void {
  if (!hasPrivateFields(service) || lookup(privateStateKey) !== null) return;
  const detail = errors.privateUnavailable[0].replace("etcdserver: ", "");
  throw new TemporaryRefusal(503, "private.unavailable", { detail });
}

/** A version of a private service that has no private tables would not keep its timers' inputs and its errors secret. */
export function lacksPrivateCode(
  service: Declared,
  { services }: Pick<Protection, "services">,
): boolean {
  return !hasPrivateFields(service) && services.get(service.name)?.isPrivate === true;
}

/** @throws TemporaryRefusal */
export function requirePrivateCode(
  service: Declared,
  protection: Pick<Protection, "services">,
): void {
  if (!lacksPrivateCode(service, protection)) return;
  const detail = `${service.name} has private state, but the leader's version of it has no private table: run a version with a private table at the leader`;
  throw new TemporaryRefusal(503, "private.unavailable", { detail });
}

export const withheldMessage = "the message is withheld, because the service has private tables";
const concealedErrors = new WeakSet<object>();

export function withholdsErrors(service: Pick<Declared, "fields">): boolean {
  return hasPrivateFields(service) && !showsErrors();
}

/**
 * An error's message may quote a row or its id, and reaches the log and the caller. So for a service with private tables,
 * this returns an error that has only the type and the stack frames. The node's own errors are returned as they are.
 */
export function concealError(service: Pick<Declared, "fields">, error: unknown): unknown {
  try {
    if (error instanceof EtcdError || error instanceof ClusterError) return error;
  } catch {
    // A service may throw an object that throws when it is examined.
  }
  return concealForLog(service, error);
}

/** Also conceals the node's own errors, because one may repeat a refusal that was meant only for the service's caller. */
export function concealForLog(service: Pick<Declared, "fields">, error: unknown): unknown {
  if (!withholdsErrors(service) || concealedErrors.has(error as object)) return error;
  const concealed = replaceMessage(error, withheldMessage);
  concealedErrors.add(concealed);
  return concealed;
}
