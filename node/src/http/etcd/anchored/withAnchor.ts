/** Runs a key call as usual, and holds its outcome until an anchor covers it. gRPC and the JSON gateway share this. */

import { ClusterError } from "../../../errors.ts";
import { recordRefusal } from "../../../lib/loadLimits.ts";
import type { AnchoredCall } from "../../../runtime/anchoring/types.ts";
import { clientWork } from "../../../runtime/lib/clientWork.ts";
import type { Count } from "../../../runtime/ports.ts";
import { EtcdError } from "../../../stateMachine/etcd/errors.ts";
import { isWorkload } from "../../../stateMachine/etcd/rights.ts";
import { rangeRequest, type TxnRequest, txnRequest } from "../../../stateMachine/etcd/schema.ts";
import { isReadOnly } from "../../../stateMachine/etcd/txn.ts";
import { encodeParts, encodeView } from "../../../stateMachine/etcd/wire.ts";
import type { Steps } from "../../../store/steps.ts";
import { toAbortSignal } from "../callSignal.ts";
import { type Call, readWithRights, retryWithoutLeader } from "../context.ts";
import type { Method } from "../method.ts";
import { startReadAhead } from "../readAhead.ts";
import { createWaitingRoom, type Reservation } from "./waitingRoom.ts";

export type AnchorOptions = {
  readonly recoveriesMax: number;
  readonly count: Count;
  /** From here on the request counts towards the anchored calls' own memory. */
  readonly onReserved: () => void;
  /** Adds the header to the response. */
  readonly onConfirmed: () => void;
};

type Outcome =
  | { readonly kind: "result"; readonly result: unknown }
  | { readonly kind: "error"; readonly error: unknown }
  | { readonly kind: "tooLarge" };

const mebibyte = 2 ** 20;
const appMax = { calls: 256, bytes: 4 * mebibyte };
const reserve = createWaitingRoom(appMax, { calls: 4 * appMax.calls, bytes: 4 * appMax.bytes });
const roomText = `expected at most ${appMax.calls} waiting calls of an app with ${appMax.bytes / mebibyte} MiB, and four times that of all apps`;
const tooLargeText = `its response was too large to hold: ${roomText}; read fewer keys with \`limit\``;
const timeoutText =
  "its time has run out: if this lasts, check the chain and the leader with `dstack-cluster doctor`";

/** The returned method has no relays, so no fast path can bypass the wait. */
export function withAnchor(method: Method, options: AnchorOptions): Method {
  const { relay: _relay, relayDecoded: _relayDecoded, ...plain } = method;
  return {
    ...plain,
    async run(call, request) {
      const outcome = await untilEnded(call, runAndWait(method, options, call, request)).catch(
        (error: unknown) => {
          const isUnknown = error instanceof EtcdError && error.kind === "anchorUnconfirmed";
          options.count("anchored_calls_total", { outcome: isUnknown ? "unconfirmed" : "refused" });
          throw error;
        },
      );
      options.count("anchored_calls_total", { outcome: "confirmed" });
      options.onConfirmed();
      if (outcome.kind === "error") throw outcome.error;
      return outcome.result;
    },
  };
}

async function runAndWait(
  method: Method,
  { recoveriesMax, onReserved }: AnchorOptions,
  call: Call,
  request: unknown,
): Promise<Exclude<Outcome, { kind: "tooLarge" }>> {
  const { caller, service, consumer, signal } = call;
  if (caller === null || !isWorkload(caller)) throw new EtcdError("anchorDenied");
  const [app = ""] = caller.toLowerCase().split("/");
  const reservation = enterWaitingRoom(app, encodeView(method.request, request).length);
  onReserved();
  const responded = new Promise<void>((resolve) =>
    consumer ? consumer.onFinished(resolve) : resolve(),
  );
  const releases = [reservation.release];
  try {
    const anchored = await retryWithoutLeader(call, () =>
      service.admitAnchoredCall({ app, recoveriesMax }),
    );
    // An app that has lost its roles must not spend gas on its refusals.
    await readWithRights(call, "local", (rights) => rights.requireUser(), { awaits: "auth" });
    const isRead =
      method.request === rangeRequest ||
      (method.request === txnRequest && isReadOnly(request as TxnRequest));
    const outcome = await runBound(call, anchored, isRead, async (bound) => {
      const result = await method.run(bound, request);
      const release = await clientWork.runSteps(holdResponse(method, result, reservation));
      if (release === null) return { kind: "tooLarge" };
      releases.push(release);
      return { kind: "result", result };
    });
    // A read has changed nothing, so its refusal needs no anchor.
    if (isRead && outcome.kind === "tooLarge") throw new EtcdError("anchorExhausted", tooLargeText);
    await anchored.confirm(signal);
    if (outcome.kind !== "tooLarge") return outcome;
    throw new EtcdError("anchorUnconfirmed", tooLargeText);
  } finally {
    // A cancelled call keeps its room until its own wait has ended too.
    for (const release of releases) void responded.then(release);
  }
}

/** @throws EtcdError anchorExhausted */
export function enterWaitingRoom(app: string, bytes: number): Reservation {
  const reservation = reserve(app, bytes);
  if (reservation !== null) return reservation;
  recordRefusal("anchoredCalls");
  throw new EtcdError("anchorExhausted", `${roomText}: send fewer at a time`);
}

/** Runs the call in the log to which it is bound. It uses the ordinary budgets for responses only that long. */
async function runBound(
  call: Call,
  { beforeWrite }: AnchoredCall,
  isRead: boolean,
  run: (bound: Call) => Promise<Outcome>,
): Promise<Outcome> {
  const ran = Promise.withResolvers<void>();
  const consumer = {
    progress: () => null,
    disconnect: () => call.consumer?.disconnect(),
    onFinished: (release: () => void) => void ran.promise.then(release),
  };
  try {
    return await run({ ...call, consumer, beforeWrite });
  } catch (error) {
    if (wasNotRun(error)) throw error;
    if (isDefinite(error)) return { kind: "error", error };
    if (isRead) throw error;
    // The write may still be committed after any anchor.
    throw new EtcdError(
      "anchorUnconfirmed",
      "the leader did not report its outcome: repeat it with a compare",
    );
  } finally {
    ran.resolve();
  }
}

/** A denial gets no entry, and may rest on a revocation that is never committed. So no anchor can confirm it. */
function wasNotRun(error: unknown): boolean {
  return hasFault(error, ["leader.unknown", "read.timeout", "overloaded", "command.denied"]);
}

function isDefinite(error: unknown): boolean {
  // The log was replaced, and an earlier attempt may have been committed in the former one.
  if (error instanceof EtcdError) return error.kind !== "anchorUnavailable";
  return hasFault(error, ["command.refused"]);
}

function hasFault(error: unknown, codes: readonly string[]): boolean {
  return error instanceof ClusterError && codes.includes(error.fault.code);
}

/**
 * Reserves room for a response, and keeps the files of its values even if its revision is compacted.
 *
 * @returns a function that releases the files; null if there is no room
 */
function* holdResponse(
  method: Method,
  result: unknown,
  reservation: Reservation,
): Steps<(() => void) | null> {
  const values = yield* startReadAhead(result);
  let bytes = 0;
  for (const part of encodeParts(method.response, yield* values.withBlankValues())) {
    bytes += part.length;
    if (bytes > appMax.bytes) break;
    yield;
  }
  if (reservation.grow(bytes)) return values.release;
  values.release();
  return null;
}

/** Ends the call at its deadline, whatever it waits for. */
export function untilEnded<Result>(
  call: Pick<Call, "signal">,
  pending: Promise<Result>,
): Promise<Result> {
  return new Promise((resolve, reject) => {
    const signal = toAbortSignal(call.signal);
    const end = () => reject(new EtcdError("anchorUnconfirmed", timeoutText));
    if (signal.aborted) end();
    signal.addEventListener("abort", end, { once: true });
    pending.then(resolve, reject);
  });
}
