/**
 * Key calls that return only once an anchor on the chain covers them.
 *
 * Such a call is sent once, because etcd's API has no idempotency keys. That one attempt gets the call's whole timeout,
 * since a healthy member holds the response until the chain has the anchor.
 */
import { describeError, RefusedError, UnansweredError, UnconfirmedError } from "./errors.ts";
import { parseEtcdError } from "./problem.ts";
import type { CallInput } from "./request.ts";
import type { Connection } from "./retries.ts";
import { createTimeout, runUntilAborted } from "./timeout.ts";

const readRoute = "POST /v3/kv/range";
const keyRoutes = [
  readRoute,
  "POST /v3/kv/put",
  "POST /v3/kv/deleterange",
  "POST /v3/kv/txn",
] as const;

export type KeyRoute = (typeof keyRoutes)[number];

/** @throws TypeError, UnconfirmedError, RefusedError, UnansweredError; or the signal's reason */
export async function callAnchored(
  connection: Connection,
  route: string,
  input: CallInput,
): Promise<unknown> {
  checkInput(route, input);
  const { member, response, text } = await sendOnce(connection, route, input);
  const { ok, status, headers } = response;
  if (headers.get("anchored") !== String(input.anchored)) {
    connection.members.markFailed(member);
    const { code, detail } = ok ? ignoredHeader : parseError(status, text);
    const message = `${member} did not confirm an anchor: ${detail}`;
    throw new UnconfirmedError(message, { status, code }, describeCall(route, true));
  }
  connection.members.markSucceeded(member);
  if (ok) return JSON.parse(text);
  const { code, detail } = parseError(status, text);
  const call = describeCall(route, status >= 500);
  throw new RefusedError({ status, code, title: code, detail, outcome: call.outcome }, call);
}

const ignoredHeader = {
  code: "anchored.ignored",
  detail: "it ran the call, but ignored the header Anchored. Check that no proxy removes it.",
};

function checkInput(route: string, { anchored, idempotencyKey }: CallInput): void {
  if (!keyRoutes.some((keyRoute) => keyRoute === route)) {
    throw new TypeError(`anchored: expected one of ${keyRoutes.join(", ")}, got ${route}`);
  }
  if (!Number.isSafeInteger(anchored) || Number(anchored) < 0) {
    throw new TypeError(
      `anchored: expected the number of recoveries that you accept, normally 0, got the ${typeof anchored} ${anchored}`,
    );
  }
  if (idempotencyKey !== undefined) {
    throw new TypeError("idempotencyKey: key calls have none, so use a transaction that compares");
  }
}

async function sendOnce(connection: Connection, route: string, input: CallInput) {
  const { url: member } = connection.members.next();
  const body = JSON.stringify(input.body ?? {});
  const { signal, clear } = createTimeout(
    input.timeoutMs ?? connection.onceTimeoutMs,
    input.signal,
  );
  let isSent = false;
  try {
    const token = await runUntilAborted(signal, connection.token);
    const headers = {
      "content-type": "application/json",
      anchored: String(input.anchored),
      ...(token === undefined ? {} : { authorization: token }),
    };
    const init = { method: "POST", headers, body, signal, redirect: "manual" } as const;
    isSent = true;
    const response = await connection.send(member, route.slice("POST ".length), init);
    return { member, response, text: await response.text() };
  } catch (cause) {
    input.signal?.throwIfAborted();
    if (isSent) connection.members.markFailed(member);
    const message = `${isSent ? member : "could not get a token"}: ${describeError(cause)}`;
    throw new UnansweredError(message, describeCall(route, isSent), { cause });
  } finally {
    clear();
  }
}

function describeCall(route: string, mayHaveRun: boolean) {
  const outcome = mayHaveRun && route !== readRoute ? "indefinite" : "definite";
  return { outcome, idempotencyKey: null } as const;
}

function parseError(status: number, text: string): { code: string; detail: string } {
  const error = parseEtcdError(text);
  if (error !== null) return { code: `grpc.${error.code}`, detail: error.message };
  return { code: `http.${status}`, detail: `status ${status}: ${text.slice(0, 200)}` };
}
