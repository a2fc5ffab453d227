/** etcd's LeaseKeepAlive stream: forwards the client's renewals to the leader. */

import { recordRefusal } from "../../lib/loadLimits.ts";
import { EtcdError } from "../../stateMachine/etcd/errors.ts";
import { encodeLeaseId } from "../../stateMachine/etcd/keyValues.ts";
import { leaseRecordKey } from "../../stateMachine/etcd/leases.ts";
import type { ValueOf } from "../../stateMachine/etcd/message.ts";
import { requireCurrentRoles, resolveRights } from "../../stateMachine/etcd/rights.ts";
import { leaseKeepAliveRequest, leaseKeepAliveResponse } from "../../stateMachine/etcd/schema.ts";
import { readLeaseOwner } from "../../stateMachine/private/privateLeases.ts";
import type { Bytes } from "../../store/bytes.ts";
import { versionAt } from "../../store/keyspace.ts";
import { toAbortSignal } from "./callSignal.ts";
import { type Call, callMsMax, createResponseHeader, retryWithoutLeader } from "./context.ts";
import { executeCommand } from "./method.ts";
import { openStreamMemory } from "./streamMemory.ts";
import type { ResponseStream, StreamHandler } from "./streamTypes.ts";
import { identify } from "./tokens.ts";

type Request = ValueOf<typeof leaseKeepAliveRequest>;
type Response = ValueOf<typeof leaseKeepAliveResponse>;
const messages = { request: leaseKeepAliveRequest, response: leaseKeepAliveResponse };

/** Maximum number of pending requests of one client. A well-behaved client waits for its responses. */
const waitingMax = 10_000;
/** The memory of a pending request. */
const requestBytes = 64;

/**
 * Checks that the leases exist before anything is proposed. Anybody may send a keep-alive, so if one for a missing
 * lease created a log entry, anonymous clients could fill the log.
 */
export async function checkLeasesExist(call: Call, leases: readonly Bytes[]) {
  const read = (consistency: "local" | "linearizable") =>
    call.service.store.read(
      consistency,
      ({ system }, revisions, lookup) => ({
        areGranted: leases.map(
          (lease) => versionAt(system, leaseRecordKey(lease), revisions.system) !== null,
        ),
        owners: leases.map((lease) => readLeaseOwner(lookup, lease)),
        revision: revisions.data,
      }),
      { waitsForLeader: false, awaits: "auth" },
    );
  const local = await read("local");
  return local.areGranted.every(Boolean)
    ? local
    : await retryWithoutLeader(call, () => read("linearizable"));
}

/** Maximum number of one client's requests that are handled together, so that they share the leader's confirmation. */
const batchMax = 256;

export function keepAlive(
  call: Call,
  responseStream: ResponseStream<Response>,
): StreamHandler<Request> {
  const pendingRequests: Request[] = [];
  // Batches are handled one at a time, so that responses are sent in the order of the requests.
  let currentRun: Promise<void> | null = null;
  const memory = openStreamMemory(call, fail);
  const requireOwner = createOwnerCheck(call);

  function takePending(count: number): Request[] {
    const backlog = Math.max(0, pendingRequests.length - batchMax);
    memory.free(Math.min(count, backlog) * requestBytes);
    return pendingRequests.splice(0, count);
  }

  function fail(error: unknown): void {
    takePending(waitingMax);
    responseStream.end(error);
  }

  async function renewPending(): Promise<void> {
    try {
      while (pendingRequests.length > 0) {
        // The timeout ends the wait on a partitioned member. The client then renews its lease through another member.
        const signal = AbortSignal.any([
          toAbortSignal(call.signal),
          AbortSignal.timeout(callMsMax),
        ]);
        const responses = await renewAll({ ...call, signal }, takePending(batchMax), requireOwner);
        for (const response of responses) responseStream.send(response);
      }
    } catch (error) {
      fail(error);
    }
    currentRun = null;
  }

  return {
    receive(request) {
      // One batch needs no reservation, so that a flood of watches cannot make leases expire.
      const { length } = pendingRequests;
      if (length >= waitingMax || (length >= batchMax && !memory.reserve(requestBytes))) {
        recordRefusal("calls");
        responseStream.end(new EtcdError("tooManyRequests"));
        return;
      }
      pendingRequests.push(request);
      // Starts after the other requests that have arrived with this one.
      currentRun ??= Promise.resolve().then(renewPending);
    },
    drained: () => undefined,
    finished: () => void Promise.resolve(currentRun).then(() => responseStream.end()),
  };
}

/**
 * A keep-alive needs no login, so the caller is identified only when it first names a lease that has an owner.
 * @returns a function that rejects with EtcdError permissionDenied unless the caller is that owner
 */
function createOwnerCheck({ service, credentials }: Call): RequireOwner {
  let caller: string | null = null;
  return async (owner) => {
    if (credentials !== undefined) caller ??= await identify(service, credentials);
    const { privatePrefix } = await service.store.read(
      "local",
      (_store, _moment, lookup) => {
        requireCurrentRoles(lookup, caller);
        return resolveRights(lookup, caller);
      },
      { awaits: "auth" },
    );
    if (privatePrefix !== owner) throw new EtcdError("permissionDenied");
  };
}

type RequireOwner = (owner: Bytes) => Promise<void>;

async function renewAll(
  call: Call,
  requests: readonly Request[],
  requireOwner: RequireOwner,
): Promise<Response[]> {
  const leases = requests.map(({ ID }) => encodeLeaseId(ID));
  const { areGranted, owners, revision } = await checkLeasesExist(call, leases);
  for (const owner of new Set(owners)) if (owner !== null) await requireOwner(owner);
  const renewals = requests.map(async (request, index) => {
    const { ID } = request;
    if (!areGranted[index]) return { header: createResponseHeader(call, revision), ID, TTL: 0 };
    const { header, TTL } = await executeCommand(call, "etcd/lease-keep-alive", messages, request);
    return { header: createResponseHeader(call, header?.revision ?? 0), ID, TTL };
  });
  return await Promise.all(renewals);
}
