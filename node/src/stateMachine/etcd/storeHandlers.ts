/** The part of etcd's API that changes the store. The leader executes each call as one transaction. */

import { type Bytes, singleKey } from "../../store/bytes.ts";
import { decodeLatin1 } from "../../store/codec.ts";
import type { Steps } from "../../store/steps.ts";
import type { Handler, Outcome } from "../handlerTypes.ts";
import { entryBytesMax } from "../limits.ts";
import { compactAsCaller, eraseAppHistory } from "../private/eraseHistory.ts";
import { requireLeaseOwner } from "../private/privateLeases.ts";
import type { Transaction } from "../transaction.ts";
import { requireNoAlarm, setAlarm } from "./alarms.ts";
import { EtcdError } from "./errors.ts";
import { encodeLeaseId } from "./keyValues.ts";
import { updateCheckpoint } from "./leaseCheckpoints.ts";
import {
  endedLease,
  findRemaining,
  grant,
  isFromBeforeRecovery,
  leaseExists,
  leaseRecordKey,
  recordRenewals,
  renew,
  requireRoomForLease,
  requireWriteOnLeaseKeys,
  revoke,
  visitLeaseKeys,
} from "./leases.ts";
import { create, type Message } from "./message.ts";
import {
  alarmRequest,
  alarmResponse,
  compactionRequest,
  compactionResponse,
  createHeader,
  type Header,
  leaseGrantRequest,
  leaseGrantResponse,
  leaseKeepAliveRequest,
  leaseKeepAliveResponse,
  leaseRevokeRequest,
  leaseRevokeResponse,
  leaseTimeToLiveRequest,
  leaseTimeToLiveResponse,
  putRequest,
  putResponse,
  revocation,
  txnRequest,
  txnResponse,
} from "./schema.ts";
import { unwrapPut, wrapPutResponse } from "./singlePut.ts";
import {
  checksLeasedKeys,
  createWriteExecutor,
  executeSinglePut,
  readsPreviousValue,
  txn,
} from "./txn.ts";
import { decodeText, encodeSteps, encodeText } from "./wire.ts";

/** In seconds, as in etcd: a shorter lease could expire during a leader election. */
const ttlMin = 2;
/** In seconds, as in etcd: about 285 years. */
const ttlMax = 9_000_000_000;

const handleTxn = longHandler(txnRequest, txnResponse, (transaction, request) =>
  txn(createWriteExecutor(transaction), request),
);

export const storeHandlers = {
  "etcd/txn"(transaction, command, stage) {
    const encoded = unwrapPut(command);
    const put = encoded === null ? null : decodeText(putRequest, encoded);
    if (put === null || readsPreviousValue(put) || checksLeasedKeys(transaction, put)) {
      return handleTxn(transaction, command, stage);
    }
    return applied(wrapPutResponse(encodeText(putResponse, executeSinglePut(transaction, put))));
  },
  "etcd/compact": handler(compactionRequest, compactionResponse, (transaction, { revision }) => {
    compactAsCaller(transaction, revision);
    return {};
  }),
  /** Compact in a namespace, which never reaches the shared history. */
  "etcd/erase": handler(compactionRequest, compactionResponse, (transaction, { revision }) => {
    eraseAppHistory(transaction, revision);
    return {};
  }),
  "etcd/alarm": handler(alarmRequest, alarmResponse, (transaction, { action, memberID }) => {
    transaction.rights.requireRoot();
    setAlarm(transaction, memberID, action === "ACTIVATE");
    return { alarms: [{ memberID, alarm: "NOSPACE" as const }] };
  }),
  "etcd/lease-grant": handler(leaseGrantRequest, leaseGrantResponse, (transaction, { ID, TTL }) => {
    transaction.rights.requireUser();
    requireNoAlarm(transaction);
    if (TTL > ttlMax) throw new EtcdError("leaseTtlTooLarge");
    const lease = encodeLeaseId(ID);
    if (leaseExists(transaction, lease)) throw new EtcdError("leaseExists");
    requireRoomForLease(transaction);
    const ttl = Math.max(ttlMin, TTL);
    grant(transaction, lease, ttl);
    return { ID, TTL: ttl };
  }),
  "etcd/lease-revoke": longHandler(leaseRevokeRequest, revocation, function* (transaction, { ID }) {
    transaction.rights.requireUser();
    const lease = encodeLeaseId(ID);
    if (!leaseExists(transaction, lease)) throw new EtcdError("leaseNotFound");
    requireLeaseOwner(transaction, lease);
    yield* requireWriteOnLeaseKeys(transaction, lease);
    return { more: yield* revoke(transaction, lease) };
  }),
  /** Sent by the leader itself when a lease expires. Clients cannot request it. */
  "etcd/lease-expire": longHandler(
    leaseRevokeRequest,
    leaseRevokeResponse,
    function* (transaction, { ID }) {
      const lease = encodeLeaseId(ID);
      // The lease may have been renewed in the meantime. Its client got a confirmation, and relies on it.
      if (transaction.leaseTimes.remaining(lease) === 0) yield* revoke(transaction, lease);
      return {};
    },
  ),
  /** Sent by the leader itself while there are long leases. Clients cannot request it. */
  "etcd/lease-checkpoint"(transaction) {
    updateCheckpoint(transaction);
    return applied("");
  },
  /** Sent by the leader itself for the long leases that it has just renewed. Clients cannot request it. */
  "etcd/lease-record-renewals"(transaction, command) {
    recordRenewals(transaction, command);
    return applied("");
  },
  /**
   * The leader answers keep-alive and time-to-live calls without a log entry, unless they must be ordered through the
   * log (runtime/state/leaseCalls.ts). As in etcd, anyone who knows a lease's id may renew it. The member that receives
   * the call checks the leases that have an owner.
   */
  "etcd/lease-keep-alive": handler(
    leaseKeepAliveRequest,
    leaseKeepAliveResponse,
    (transaction, { ID }) => {
      const lease = encodeLeaseId(ID);
      if (isFromBeforeRecovery(transaction.store.system, transaction.lookup, lease))
        return { ID, TTL: 0 };
      const ttl = transaction.get("system", leaseRecordKey(lease))?.value ?? endedLease;
      if (ttl !== endedLease) renew(transaction, lease, Number(ttl));
      return { ID, TTL: Number(ttl) };
    },
  ),
  "etcd/lease-time-to-live": longHandler(
    leaseTimeToLiveRequest,
    leaseTimeToLiveResponse,
    function* (transaction, { ID, keys: isWithKeys }) {
      // Anyone who knows a lease's id may renew it, so its remaining time is not a secret.
      if (isWithKeys) transaction.rights.requireUser();
      const lease = encodeLeaseId(ID);
      const granted = transaction.get("system", leaseRecordKey(lease))?.value ?? endedLease;
      // etcd's response for a lease that does not exist.
      if (granted === endedLease) return { ID, TTL: -1 };
      const keys: Bytes[] = [];
      if (isWithKeys) {
        yield* visitLeaseKeys(transaction, lease, (key) => {
          transaction.rights.requireRead(singleKey(key));
          keys.push(key);
          return true;
        });
      }
      const TTL = findRemaining(transaction, lease, Number(granted));
      return { ID, TTL, grantedTTL: Number(granted), keys };
    },
  ),
} as const satisfies Readonly<Record<string, Handler>>;

type WithHeader = { readonly header: Header | null };

/** @param run throws EtcdError when it refuses a request */
export function handler<Request, Response extends WithHeader>(
  request: Message<Request>,
  response: Message<Response>,
  run: (transaction: Transaction, request: Request) => Partial<Response>,
): Handler {
  return (transaction, command) => {
    const result = run(transaction, decodeText(request, command));
    return applied(encodeText(response, withHeader(transaction, response, result)));
  };
}

/** Like `handler`, for requests whose work or response grows with the size of the store. */
function longHandler<Request, Response extends WithHeader>(
  request: Message<Request>,
  response: Message<Response>,
  run: (transaction: Transaction, request: Request) => Steps<Partial<Response>>,
): Handler {
  return function* (transaction, command) {
    let isLong = false;
    const steps = run(transaction, decodeText(request, command));
    let next = steps.next();
    for (; next.done !== true; next = steps.next()) {
      isLong = true;
      yield next.value;
    }
    const result = withHeader(transaction, response, next.value);
    // A response that was computed in one step is also encoded in one step, which is cheaper.
    if (!isLong) return applied(encodeText(response, result));
    const bytes = yield* encodeSteps(response, result);
    return applied(decodeLatin1(bytes, 0, bytes.length));
  };
}

function withHeader<Response extends WithHeader>(
  { store }: Transaction,
  response: Message<Response>,
  result: Partial<Response>,
): Response {
  return create(response, { ...result, header: createHeader(store.data.revision) });
}

function applied(result: string): Outcome {
  if (result.length > entryBytesMax) throw new EtcdError("responseTooLarge");
  return { kind: "applied", result };
}
