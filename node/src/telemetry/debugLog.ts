/**
 * The extra logging of LOG_LEVEL=debug. These wrappers are applied to a node's components only at that level, so they
 * cost nothing at other levels.
 *
 * The host chooses the level and reads the log. So a line contains only values that the code itself defines: kinds of
 * calls, log positions, times and fault codes. It never contains keys, values, users, or the text of an error, which
 * may quote them.
 */
import { ClusterError } from "../errors.ts";
import type { CommandResult } from "../runtime/api/storeAccess.ts";
import type { NodeApi } from "../runtime/nodeApi.ts";
import type { Count, Log } from "../runtime/ports.ts";
import type { CounterName } from "../runtime/report/metrics.ts";

const messages: Partial<Record<CounterName, string>> = {
  grpc_server_handled_total: "a call of etcd's API ended",
  http_connections_dropped_total: "a client's connection was dropped",
  peer_dropped_total: "a message to a member was not sent",
  peer_rejected_total: "a member's message was rejected",
  attestation_refused_total: "a boot was not accepted",
  contract_requests_total: "the protocol sent a request to the contract",
  chain_transactions_total: "a transaction ended",
};

/** Logs events as they are counted, with their labels, which are public already. */
export function withCountLogging(count: Count, log: Log): Count {
  return (name, labels, by = 1) => {
    count(name, labels, by);
    const message = messages[name];
    if (message !== undefined && by > 0) log.debug({ ...labels }, message);
  };
}

/** Logs each command's position in the replicated log, or why the command failed, and why reads failed. */
export function withCallLogging(service: NodeApi, log: Log): NodeApi {
  async function command(kind: string, pending: Promise<CommandResult>): Promise<CommandResult> {
    const sinceMs = performance.now();
    const result = await logFailure({ kind }, "a command failed", pending);
    const { term, index } = result;
    log.debug({ kind, term, index, ms: msSince(sinceMs) }, "a command was committed");
    return result;
  }

  async function logFailure<Result>(
    fields: object,
    message: string,
    call: Promise<Result>,
  ): Promise<Result> {
    const sinceMs = performance.now();
    try {
      return await call;
    } catch (error) {
      const code = error instanceof ClusterError ? error.fault.code : null;
      log.debug({ ...fields, code, ms: msSince(sinceMs) }, message);
      throw error;
    }
  }

  const { store } = service;
  return {
    ...service,
    command: (request, ...rest) => command(request.service, service.command(request, ...rest)),
    query: (consistency, query) =>
      logFailure({ consistency }, "a read failed", service.query(consistency, query)),
    store: {
      ...store,
      executeRequest: (request, ...rest) =>
        command(request.service, store.executeRequest(request, ...rest)),
      read: (consistency, ...rest) =>
        logFailure({ consistency }, "a read failed", store.read(consistency, ...rest)),
    },
  };
}

const msSince = (sinceMs: number): number => Math.round(performance.now() - sinceMs);
