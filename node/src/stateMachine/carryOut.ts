/**
 * Executes one request with its service, and at most once per idempotency key.
 *
 * @returns the outcome; the writes are in the transaction
 */

import { reasonOf } from "../errors.ts";
import { bytesIn } from "../store/codec.ts";
import type { Sha256 } from "../store/stateTree.ts";
import type { Steps } from "../store/steps.ts";
import { ValueUnavailableError } from "../store/storedValues.ts";
import { EtcdError, isDenial } from "./etcd/errors.ts";
import { everything } from "./etcd/rights.ts";
import { MalformedError } from "./etcd/wire.ts";
import { type Handlers, handle } from "./handlers.ts";
import { recall, remember } from "./idempotency.ts";
import type { Applied, CommandFault, Outcome } from "./outcome.ts";
import type { Request } from "./request.ts";
import type { Transaction } from "./transaction.ts";

/** How an earlier release remembered a request under its idempotency key, in another form than today's. */
export type FormerRecord = {
  /** The fingerprint is this text's hash. */
  readonly text: string;
  /** The remembered result in today's form. */
  readonly resultOf: (outcome: Applied) => string;
};

export type CarryOutOptions = {
  readonly sha256: Sha256;
  /** How many idempotency keys are remembered; the usual number if not given. */
  readonly keysMax?: number | undefined;
  /** The handlers of services added to etcd's API. */
  readonly handlers?: Handlers;
  /** @returns null if earlier releases remembered this request as it is remembered today */
  readonly formerRecordOf?: ((request: Request) => FormerRecord | null) | undefined;
};

export function* carryOut(
  transaction: Transaction,
  request: Request,
  { sha256, keysMax, handlers, formerRecordOf }: CarryOutOptions,
): Steps<Outcome> {
  const { idempotencyKey: key } = request;
  if (key === null) return yield* run(transaction, request, { added: handlers });
  const fingerprint = sha256(bytesIn(`${request.service} ${request.command}`));
  const known = recall(transaction, key);
  if (known !== null) {
    // Return the earlier outcome only to a caller who may still make this request.
    if (transaction.rights !== everything) {
      const again = yield* run(transaction, request, { added: handlers, isRepeated: true });
      yield* transaction.undo();
      if (again.kind === "refused" && again.fault.code === "command.denied") return again;
    }
    if (known.fingerprint === fingerprint) return known.outcome;
    const former = formerRecordOf?.(request) ?? null;
    if (former === null || known.fingerprint !== sha256(bytesIn(former.text))) {
      return { kind: "refused", fault: { code: "idempotency.mismatch", key } };
    }
    const { outcome } = known;
    return outcome.kind === "refused" ? outcome : { ...outcome, result: former.resultOf(outcome) };
  }
  const outcome = yield* run(transaction, request, { added: handlers });
  // A request that failed because of a defect, or was denied, may succeed another time.
  if (outcome.kind === "applied" || outcome.fault.code === "command.refused") {
    const { index } = transaction.place;
    try {
      remember(transaction, key, { index, fingerprint, outcome }, keysMax);
    } catch (error) {
      // After what the request wrote, there is no room left for its answer.
      yield* transaction.undo();
      if (!(error instanceof EtcdError)) throw error;
      return { kind: "refused", fault: { code: "command.refused", reason: error.message } };
    }
  }
  return outcome;
}

function* run(
  transaction: Transaction,
  request: Request,
  how: { readonly added: Handlers | undefined; readonly isRepeated?: boolean },
): Steps<Outcome> {
  try {
    const begun = handle(transaction, request, how);
    const ran = "kind" in begun ? begun : yield* begun;
    if (ran.kind === "applied") {
      transaction.requireRoom();
      const { index, term } = transaction.place;
      return { kind: "applied", index, term, result: ran.result };
    }
    yield* transaction.undo();
    return { kind: "refused", fault: { code: "command.refused", reason: ran.reason } };
  } catch (error) {
    yield* transaction.undo();
    return { kind: "refused", fault: faultOf(error, request) };
  }
}

/** Nothing that a service throws may escape: it would end the node. */
function faultOf(error: unknown, { service }: Request): CommandFault {
  try {
    if (error instanceof EtcdError || error instanceof MalformedError) {
      const code = isDenial(error) ? "command.denied" : "command.refused";
      return { code, reason: error.message };
    }
    if (error instanceof ValueUnavailableError) {
      return { code: "command.failed", reason: `etcdserver: ${error.message}` };
    }
  } catch {
    // Reading the thrown value can itself throw.
  }
  return { code: "command.failed", reason: `${service}: ${reasonOf(error)}` };
}
