/**
 * What LOG_LEVEL=debug adds. These wrappers are put around a node's parts only at that level, so they cost nothing at
 * any other.
 *
 * The host chooses the level and reads the log. So a line has only what the code names itself: kinds of calls, places in
 * the log, times and codes of faults. It never has keys, values, users, or the text of an error, which may quote them.
 */
import { ClusterError } from "../errors.ts";
import type { Count, Log } from "../runtime/ports.ts";
import type { CounterName } from "../runtime/report/metrics.ts";
import type { Placed, Service } from "../runtime/service.ts";

const sentences: Partial<Record<CounterName, string>> = {
  grpc_server_handled_total: "a call of etcd's API ended",
  http_connections_dropped_total: "a client's connection was dropped",
  peer_dropped_total: "a message to a member was not sent",
  peer_rejected_total: "a member's message was rejected",
  attestation_refused_total: "a boot was not accepted",
  contract_requests_total: "the protocol asked something of the contract",
  chain_transactions_total: "a transaction ended",
};

/** Logs events as they are counted, with their labels, which are public already. */
export function loggingCounts(count: Count, log: Log): Count {
  return (name, labels, by = 1) => {
    count(name, labels, by);
    const sentence = sentences[name];
    if (sentence !== undefined && by > 0) log.debug({ ...labels }, sentence);
  };
}

/** Logs where each command went in the log, or why it did not, and why reads failed. */
export function loggingCalls(service: Service, log: Log): Service {
  async function command(kind: string, placing: Promise<Placed>): Promise<Placed> {
    const sinceMs = performance.now();
    const placed = await orLog({ kind }, "a command failed", placing);
    const { term, index } = placed;
    log.debug({ kind, term, index, ms: msSince(sinceMs) }, "a command was committed");
    return placed;
  }

  async function orLog<Result>(
    fields: object,
    sentence: string,
    call: Promise<Result>,
  ): Promise<Result> {
    const sinceMs = performance.now();
    try {
      return await call;
    } catch (error) {
      const code = error instanceof ClusterError ? error.fault.code : null;
      log.debug({ ...fields, code, ms: msSince(sinceMs) }, sentence);
      throw error;
    }
  }

  const { store } = service;
  return {
    ...service,
    command: (request, ...rest) => command(request.service, service.command(request, ...rest)),
    query: (consistency, query) =>
      orLog({ consistency }, "a read failed", service.query(consistency, query)),
    store: {
      ...store,
      carryOut: (request, ...rest) => command(request.service, store.carryOut(request, ...rest)),
      read: (consistency, ...rest) =>
        orLog({ consistency }, "a read failed", store.read(consistency, ...rest)),
    },
  };
}

const msSince = (sinceMs: number): number => Math.round(performance.now() - sinceMs);
