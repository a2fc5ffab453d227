/**
 * Runs a command that is declared `anchored`, and holds its result until an anchor covers it (protocol.md, 12.12).
 *
 * Only the result is held. Hosts see the size of the command's writes at once, and queries see its rows.
 */
import { readResult } from "../../framework/command.ts";
import { anchoredCallMsMax } from "../../runtime/anchoring/options.ts";
import type { AnchoredRequest } from "../../runtime/anchoring/types.ts";
import type { CommandResult } from "../../runtime/api/storeAccess.ts";
import { CallError, type CallSignal } from "../../runtime/calls/calls.ts";
import type { NodeApi } from "../../runtime/nodeApi.ts";
import type { Count } from "../../runtime/ports.ts";
import { EtcdError } from "../../stateMachine/etcd/errors.ts";
import type { Request } from "../../stateMachine/request.ts";
import type { Reservation } from "../etcd/anchored/waitingRoom.ts";
import { enterWaitingRoom, untilEnded } from "../etcd/anchored/withAnchor.ts";
import { callMsMax, retryWithoutLeader } from "../etcd/context.ts";
import { isDeclared, problems, RequestError } from "../message/problem.ts";

type AnchoredCommand = AnchoredRequest & {
  readonly request: Request;
  readonly client: CallSignal;
};

/** @throws RequestError, CallError. Only after `anchor.unconfirmed` may the command have taken effect. */
export async function runAnchoredCommand(
  { service, count }: { readonly service: NodeApi; readonly count: Count },
  command: AnchoredCommand,
): Promise<CommandResult> {
  const deadline = AbortSignal.timeout(anchoredCallMsMax);
  const signal = {
    get aborted() {
      return deadline.aborted || command.client.aborted;
    },
  };
  let outcome = "refused";
  try {
    const room = enterWaitingRoom(command.app, command.request.command.length);
    const pending = runAndWait(service, command, room, signal).finally(room.release);
    const committed = await untilEnded({ signal: deadline }, pending);
    if (!isRefused(committed)) outcome = "confirmed";
    return committed;
  } catch (error) {
    if (!(error instanceof EtcdError)) throw error;
    if (error.kind === "anchorUnconfirmed") outcome = "unconfirmed";
    throw toHttpError(error);
  } finally {
    count("anchored_calls_total", { outcome });
  }
}

async function runAndWait(
  service: NodeApi,
  { app, recoveriesMax, request }: AnchoredCommand,
  room: Reservation,
  signal: CallSignal,
): Promise<CommandResult> {
  const leaderWait = { signal: AbortSignal.timeout(callMsMax) };
  const anchored = await retryWithoutLeader(leaderWait, () =>
    service.admitAnchoredCall({ app, recoveriesMax, needsRecentRead: true }),
  );
  let sentTerm = null as number | null;
  const committed = await retryWithoutLeader(leaderWait, () =>
    service.store.executeRequest(request, signal, () => {
      sentTerm = anchored.beforeWrite().term;
    }),
  ).catch((error: unknown) => {
    if (isDeclared(error) && problems[error.fault.code].outcome === "definite") throw error;
    throw new EtcdError("anchorUnconfirmed", "the leader did not report its outcome");
  });
  // A refusal has written nothing. Like a query, it promises nothing, so strangers cannot spend the budget with it.
  if (isRefused(committed)) return committed;
  // A private service's call may wait in its queue for a later leader, whose log may be another fork than this member's.
  const isKeyed = request.idempotencyKey !== null;
  if (sentTerm === null || (!isKeyed && committed.term !== sentTerm))
    throw new EtcdError("anchorUnconfirmed", "the leader changed before the command ran");
  if (!room.grow(committed.result.length))
    throw new EtcdError("anchorUnconfirmed", "its response was too large to hold");
  await anchored.confirm(signal, isKeyed ? { term: sentTerm, index: committed.index } : undefined);
  return committed;
}

function isRefused({ result }: CommandResult): boolean {
  return readResult(result).status >= 400;
}

function toHttpError({ kind, message }: EtcdError): Error {
  const reason = message.replace("etcdserver: ", "");
  switch (kind) {
    case "anchorUnsupported":
      return new CallError({ code: "command.refused", reason }, reason);
    case "anchorExhausted":
      return new RequestError({ code: "request.tooMany", retryAfterMs: 5_000 }, reason);
    case "anchorUnavailable":
      return new CallError({ code: "node.unavailable", reason }, reason);
    default:
      return new RequestError({ code: "anchor.unconfirmed" }, reason);
  }
}
