/** etcd's LeaseKeepAlive stream: forwards the client's renewals to the leader. */

import { EtcdError } from "../../stateMachine/etcd/errors.ts";
import { encodeLeaseId } from "../../stateMachine/etcd/keyValues.ts";
import { leaseRecordKey } from "../../stateMachine/etcd/leases.ts";
import type { ValueOf } from "../../stateMachine/etcd/message.ts";
import { leaseKeepAliveRequest, leaseKeepAliveResponse } from "../../stateMachine/etcd/schema.ts";
import type { Bytes } from "../../store/bytes.ts";
import { versionAt } from "../../store/keyspace.ts";
import { toAbortSignal } from "./callSignal.ts";
import { type Call, callMsMax, createResponseHeader, retryWithoutLeader } from "./context.ts";
import { executeCommand } from "./method.ts";
import type { ResponseStream, StreamHandler } from "./streamTypes.ts";

type Request = ValueOf<typeof leaseKeepAliveRequest>;
type Response = ValueOf<typeof leaseKeepAliveResponse>;
const messages = { request: leaseKeepAliveRequest, response: leaseKeepAliveResponse };

/** Maximum number of pending requests of one client, which should wait for its responses. */
const waitingMax = 10_000;

/**
 * Checks before anything is proposed. Anybody may send a keep-alive, so if a missing lease made a log entry, anonymous
 * clients could fill the log.
 */
export async function checkLeasesExist(call: Call, leases: readonly Bytes[]) {
  const read = (consistency: "local" | "linearizable") =>
    call.service.store.read(
      consistency,
      ({ system }, at) => ({
        areGranted: leases.map(
          (lease) => versionAt(system, leaseRecordKey(lease), at.system) !== null,
        ),
        revision: at.data,
      }),
      { waitsForLeader: false },
    );
  const local = await read("local");
  return local.areGranted.every(Boolean)
    ? local
    : await retryWithoutLeader(call, () => read("linearizable"));
}

/** Requests of one client that are handled together, so that they share the leader's confirmation. */
const batchMax = 256;

export function keepAlive(
  call: Call,
  responseStream: ResponseStream<Response>,
): StreamHandler<Request> {
  const waiting: Request[] = [];
  // One batch after the other, so that answers come in the order of the requests.
  let working: Promise<void> | null = null;

  async function renewWaiting(): Promise<void> {
    try {
      while (waiting.length > 0) {
        // This ends the wait at a member that is cut off. The client then renews its lease elsewhere.
        const signal = AbortSignal.any([
          toAbortSignal(call.signal),
          AbortSignal.timeout(callMsMax),
        ]);
        const responses = await renewAll({ ...call, signal }, waiting.splice(0, batchMax));
        for (const response of responses) responseStream.send(response);
      }
    } catch (error) {
      waiting.length = 0;
      responseStream.end(error);
    }
    working = null;
  }

  return {
    receive(request) {
      if (waiting.length >= waitingMax) {
        responseStream.end(new EtcdError("tooManyRequests"));
        return;
      }
      waiting.push(request);
      // Starts after the other requests that have arrived with this one.
      working ??= Promise.resolve().then(renewWaiting);
    },
    drained: () => undefined,
    finished: () => void Promise.resolve(working).then(() => responseStream.end()),
  };
}

async function renewAll(call: Call, requests: readonly Request[]): Promise<Response[]> {
  const leases = requests.map(({ ID }) => encodeLeaseId(ID));
  const { areGranted, revision } = await checkLeasesExist(call, leases);
  const renewals = requests.map(async (request, at) => {
    const { ID } = request;
    if (!areGranted[at]) return { header: createResponseHeader(call, revision), ID, TTL: 0 };
    const { header, TTL } = await executeCommand(call, "etcd/lease-keep-alive", messages, request);
    return { header: createResponseHeader(call, header?.revision ?? 0), ID, TTL };
  });
  return await Promise.all(renewals);
}
