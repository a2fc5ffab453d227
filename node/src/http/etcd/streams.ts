/** The streaming calls of etcd's API. gRPC and the JSON gateway share them. */

import { snapshotRequest, snapshotResponse } from "../../stateMachine/etcd/maintenanceSchema.ts";
import type { Message } from "../../stateMachine/etcd/message.ts";
import { leaderRequest, leaderResponse } from "../../stateMachine/etcd/queueSchema.ts";
import * as schema from "../../stateMachine/etcd/schema.ts";
import type { Call } from "./context.ts";
import { healthRequest, healthResponse, watchHealth } from "./health.ts";
import { keepAlive } from "./keepAlive.ts";
import { observe } from "./observe.ts";
import { snapshot } from "./snapshot.ts";
import { watch } from "./watch.ts";

export type Reservation = {
  /** null if there is room now. @throws by its promise: EtcdError noAnswerRoom */
  readonly turn: Promise<void> | null;
  /** Takes effect once the answers that were given so far are sent. */
  release(): void;
};

/** Takes the answers of one call. */
export type Answers<Response> = {
  /** @returns false once the client lags; then wait for `drained` */
  send(response: Response): boolean;
  /**
   * For an answer that is encoded while it is sent. The client lags until `drained`.
   *
   * @param heldBytes the memory that the answer holds until then
   */
  sendLong?(response: Response, heldBytes: number): void;
  /** Asks for the memory of answers that are too large to build for every client at once. */
  reserve?(bytes: number): Reservation;
  /** Ends the call. Without an error, it succeeded. */
  end(error?: unknown): void;
};

/** Takes what the client sends during the call. */
export type Conversation<Request> = {
  receive(request: Request): void;
  /** The client takes answers again. */
  drained(): void;
  /** The client has sent everything; answers may still be due. */
  finished(): void;
};

export type Streaming = {
  readonly request: Message<unknown>;
  readonly response: Message<unknown>;
  /** The call ends when `call.signal` is aborted. */
  readonly open: (call: Call, answers: Answers<unknown>) => Conversation<unknown>;
};

function streaming<Request, Response>(
  request: Message<Request>,
  response: Message<Response>,
  open: (call: Call, answers: Answers<Response>) => Conversation<Request>,
): Streaming {
  return { request, response, open: open as Streaming["open"] };
}

export const streams: Readonly<Record<string, Streaming>> = {
  "etcdserverpb.Watch/Watch": streaming(schema.watchRequest, schema.watchResponse, watch),
  "etcdserverpb.Lease/LeaseKeepAlive": streaming(
    schema.leaseKeepAliveRequest,
    schema.leaseKeepAliveResponse,
    keepAlive,
  ),
  "etcdserverpb.Maintenance/Snapshot": streaming(snapshotRequest, snapshotResponse, snapshot),
  "v3electionpb.Election/Observe": streaming(leaderRequest, leaderResponse, observe),
  "grpc.health.v1.Health/Watch": streaming(healthRequest, healthResponse, watchHealth),
};

/** @returns null if the node cannot take the call now; the client was told */
export function begin(
  { open }: Streaming,
  call: Call,
  answers: Answers<unknown>,
): Conversation<unknown> | null {
  try {
    return open(call, answers);
  } catch (error) {
    answers.end(error);
    return null;
  }
}
