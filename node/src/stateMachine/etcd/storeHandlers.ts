/** The part of etcd's API that changes the store. The leader executes each call as one transaction. */

import { type Bytes, only } from "../../store/bytes.ts";
import { bytesIn, textOf } from "../../store/codec.ts";
import type { Steps } from "../../store/steps.ts";
import type { Handler, Outcome } from "../handlerTypes.ts";
import { entryBytesMax } from "../limits.ts";
import type { Transaction } from "../transaction.ts";
import { requireNoAlarm, setAlarm } from "./alarms.ts";
import { compact } from "./compaction.ts";
import { EtcdError } from "./errors.ts";
import { leaseBytesOf } from "./keyValues.ts";
import { updateCheckpoint } from "./leaseCheckpoints.ts";
import {
  ended,
  findRemaining,
  grant,
  isKnown,
  recordKeyOf,
  recordRenewals,
  renew,
  requireAllOn,
  revoke,
  visitKeysOn,
} from "./leases.ts";
import { create, type Message } from "./message.ts";
import {
  alarmRequest,
  alarmResponse,
  compactionRequest,
  compactionResponse,
  type Header,
  header,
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
import { putIn, transactionAnswerOf } from "./singlePut.ts";
import { checksLeasedKeys, putAlone, readsFormerValue, txn, writingHands } from "./txn.ts";
import { decode, encodeSteps, encodeText } from "./wire.ts";

/** In seconds, as in etcd: a shorter lease could end while a leader is replaced. */
const ttlMin = 2;
/** In seconds, as in etcd: about 285 years. */
const ttlMax = 9_000_000_000;

const anyTransaction = longHandler(txnRequest, txnResponse, (transaction, request) =>
  txn(writingHands(transaction), request),
);

export const storeHandlers = {
  "etcd/txn"(transaction, command, isRepeated) {
    const encoded = putIn(command);
    const put = encoded === null ? null : decode(putRequest, bytesIn(encoded));
    if (put === null || readsFormerValue(put) || checksLeasedKeys(transaction, put)) {
      return anyTransaction(transaction, command, isRepeated);
    }
    const answer = headed(transaction, putResponse, putAlone(transaction, put));
    return applied(transactionAnswerOf(encodeText(putResponse, answer)));
  },
  "etcd/compact": handler(compactionRequest, compactionResponse, (transaction, { revision }) => {
    transaction.rights.requireRoot();
    compact(transaction, revision);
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
    const lease = leaseBytesOf(ID);
    if (isKnown(transaction, lease)) throw new EtcdError("leaseExists");
    const ttl = Math.max(ttlMin, TTL);
    grant(transaction, lease, ttl);
    return { ID, TTL: ttl };
  }),
  "etcd/lease-revoke": longHandler(leaseRevokeRequest, revocation, function* (transaction, { ID }) {
    transaction.rights.requireUser();
    const lease = leaseBytesOf(ID);
    if (!isKnown(transaction, lease)) throw new EtcdError("leaseNotFound");
    yield* requireAllOn(transaction, lease);
    return { more: yield* revoke(transaction, lease) };
  }),
  /** Sent by the leader itself when a lease's time is over. Clients cannot request it. */
  "etcd/lease-expire": longHandler(
    leaseRevokeRequest,
    leaseRevokeResponse,
    function* (transaction, { ID }) {
      const lease = leaseBytesOf(ID);
      // The lease may have been renewed since. Its client was told so, and relies on it.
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
   * The leader answers this call and the next without an entry, unless they must wait for their turn in the log
   * (runtime/state/leaseCalls.ts). As in etcd, anyone who knows a lease may renew it.
   */
  "etcd/lease-keep-alive": handler(
    leaseKeepAliveRequest,
    leaseKeepAliveResponse,
    (transaction, { ID }) => {
      const lease = leaseBytesOf(ID);
      const ttl = transaction.get("system", recordKeyOf(lease))?.value ?? ended;
      if (ttl !== ended) renew(transaction, lease, Number(ttl));
      return { ID, TTL: Number(ttl) };
    },
  ),
  "etcd/lease-time-to-live": longHandler(
    leaseTimeToLiveRequest,
    leaseTimeToLiveResponse,
    function* (transaction, { ID, keys: isWithKeys }) {
      // Anyone who knows a lease may renew it, so its time is no secret.
      if (isWithKeys) transaction.rights.requireUser();
      const lease = leaseBytesOf(ID);
      const granted = transaction.get("system", recordKeyOf(lease))?.value ?? ended;
      // etcd's answer for a lease that does not exist.
      if (granted === ended) return { ID, TTL: -1 };
      const keys: Bytes[] = [];
      if (isWithKeys) {
        yield* visitKeysOn(transaction, lease, (key) => {
          transaction.rights.requireRead(only(key));
          keys.push(key);
          return true;
        });
      }
      const TTL = findRemaining(transaction, lease, Number(granted));
      return { ID, TTL, grantedTTL: Number(granted), keys };
    },
  ),
} as const satisfies Readonly<Record<string, Handler>>;

type Headed = { readonly header: Header | null };

/** @param run throws EtcdError when it refuses a request */
export function handler<Request, Response extends Headed>(
  request: Message<Request>,
  response: Message<Response>,
  run: (transaction: Transaction, request: Request) => Partial<Response>,
): Handler {
  return (transaction, command) => {
    const answer = run(transaction, decode(request, bytesIn(command)));
    return applied(encodeText(response, headed(transaction, response, answer)));
  };
}

/** Like `handler`, where the work or the answer grows with the store. */
function longHandler<Request, Response extends Headed>(
  request: Message<Request>,
  response: Message<Response>,
  run: (transaction: Transaction, request: Request) => Steps<Partial<Response>>,
): Handler {
  return function* (transaction, command) {
    let isLong = false;
    const steps = run(transaction, decode(request, bytesIn(command)));
    let next = steps.next();
    for (; next.done !== true; next = steps.next()) {
      isLong = true;
      yield next.value;
    }
    const answer = headed(transaction, response, next.value);
    // An answer that was found in one step is encoded in one, which is cheaper.
    if (!isLong) return applied(encodeText(response, answer));
    const bytes = yield* encodeSteps(response, answer);
    return applied(textOf(bytes, 0, bytes.length));
  };
}

function headed<Response extends Headed>(
  { store }: Transaction,
  response: Message<Response>,
  answer: Partial<Response>,
): Response {
  return create(response, { ...answer, header: create(header, { revision: store.data.revision }) });
}

function applied(result: string): Outcome {
  if (result.length > entryBytesMax) throw new EtcdError("answerTooLarge");
  return { kind: "applied", result };
}
