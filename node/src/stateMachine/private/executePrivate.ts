/** The two steps of a private service's call (queuedCalls.ts), each of which is one log entry. */
import { type Bytes, singleKey } from "../../store/bytes.ts";
import type { Steps } from "../../store/steps.ts";
import { isRestoring, restoringReason } from "../backup/progress.ts";
import {
  type ExecuteOptions,
  executeRequest,
  identifyRequest,
  rememberOrUndo,
  runHandler,
} from "../executeRequest.ts";
import { findOutcome } from "../idempotency.ts";
import type { Outcome } from "../outcome.ts";
import type { Request } from "../request.ts";
import { readSequence, type Transaction } from "../transaction.ts";
import { encodeCall, listCallKeys, type StoredCall, toCallKey } from "./queuedCalls.ts";

/** A request that is not a call runs at once, and a repeated call gets its stored response. */
export function* admitCall(
  transaction: Transaction,
  { service, request, id }: { service: string; request: Request; id: Bytes },
  options: ExecuteOptions,
): Steps<Outcome> {
  const outcome = yield* executeRequest(transaction, request, options, "admit");
  if (outcome.kind === "refused" || outcome.admission === undefined) return outcome;
  const identity = identifyRequest(transaction, request, options);
  const tag = identity === null ? "" : identity.storedKey + identity.fingerprint;
  if (identity !== null && request.idempotencyKey !== null) {
    const isMismatch = listCallKeys(transaction.store.system, service).some(
      (key) => key.includes(identity.storedKey) && !key.endsWith(tag),
    );
    if (isMismatch)
      return {
        kind: "refused",
        fault: { code: "idempotency.mismatch", key: request.idempotencyKey },
      };
  }
  const value = encodeCall({ id, request, identity, admission: outcome.admission });
  transaction.put("system", toCallKey(service, readSequence(transaction), tag), value);
  return { ...outcome, queuedAs: id };
}

/** The outcome has `ranCall`, unless the call has to wait and stays in its queue. */
export function* runQueuedCall(
  transaction: Transaction,
  { key, id, request, identity, admission }: StoredCall,
  options: ExecuteOptions,
): Steps<Outcome> {
  if (isRestoring(transaction.lookup)) return wait(restoringReason);
  const earlier = identity && findOutcome(transaction, identity.storedKey, identity.fingerprint);
  // If another command has taken the idempotency key since the admission, this call still has to run.
  const isRepeated = earlier !== null && earlier.fingerprint === identity?.fingerprint;
  let outcome = isRepeated
    ? earlier.outcome
    : yield* runHandler(transaction, request, options, admission);
  if (outcome.kind === "applied" && outcome.admission !== undefined) return wait(outcome.result);
  if (identity !== null && earlier === null && outcome.kind === "applied" && !outcome.isTemporary)
    outcome = yield* rememberOrUndo(transaction, identity, outcome, options);
  transaction.deleteBeyondLimit("system", singleKey(key));
  const { index, term } = transaction.position;
  return { kind: "applied", index, term, result: "", ranCall: { id, outcome } };
}

function wait(reason: string): Outcome {
  return { kind: "refused", fault: { code: "command.failed", reason } };
}
