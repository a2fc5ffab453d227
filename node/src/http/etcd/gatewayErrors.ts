/** The HTTP statuses and JSON bodies of failed calls, as etcd's gateway sends them. */
import { STATUS_CODES } from "node:http";
import { codes } from "../../stateMachine/etcd/errors.ts";
import type { Failure } from "./context.ts";

/** HTTP statuses by gRPC's codes, as in etcd's gateway. */
const statuses: Readonly<Record<number, number>> = {
  [codes.invalidArgument]: 400,
  [codes.failedPrecondition]: 400,
  [codes.outOfRange]: 400,
  [codes.unauthenticated]: 401,
  [codes.permissionDenied]: 403,
  [codes.notFound]: 404,
  [codes.alreadyExists]: 409,
  [codes.resourceExhausted]: 429,
  [codes.unimplemented]: 501,
  [codes.unavailable]: 503,
  [codes.deadlineExceeded]: 504,
};

export function toHttpStatus({ code }: Failure): number {
  return statuses[code] ?? 500;
}

export function formatStreamError(failure: Failure): object {
  const { code: grpc_code, message } = failure;
  const http_code = toHttpStatus(failure);
  return { error: { grpc_code, http_code, message, http_status: STATUS_CODES[http_code] } };
}

export function formatError({ code, message }: Failure): object {
  return { error: message, message, code };
}
