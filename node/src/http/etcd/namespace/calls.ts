/**
 * The unary calls of a program behind `connect --namespace`, whose whole key space is its app's private one. Each call wraps
 * the ordinary one, and adds the app's prefix to the request's keys, and removes it from the response's. So the leader,
 * the log and the permissions see only ordinary calls with private keys.
 *
 * A call that is not listed here is refused, so a new call cannot reach keys outside of the namespace by accident.
 */
import { clientWork } from "../../../runtime/lib/clientWork.ts";
import * as concurrency from "../../../stateMachine/etcd/concurrencySchema.ts";
import { EtcdError } from "../../../stateMachine/etcd/errors.ts";
import { withoutPrefix } from "../../../stateMachine/etcd/keyValues.ts";
import type { Message, ValueOf } from "../../../stateMachine/etcd/message.ts";
import * as schema from "../../../stateMachine/etcd/schema.ts";
import { encodeView } from "../../../stateMachine/etcd/wire.ts";
import { type Bytes, toBytes } from "../../../store/bytes.ts";
import { calls } from "../api.ts";
import { leaderMethod, type Method, method } from "../method.ts";
import { listLeases } from "../methods.ts";
import { relayPut } from "../put.ts";
import { sidecarToken } from "../tokens.ts";
import {
  getNamespace,
  prefixKey,
  prefixRange,
  prefixTxn,
  stripDeletion,
  stripPut,
  stripRange,
  stripTxn,
} from "./keys.ts";

type Translation<Request, Response> = {
  readonly request: (prefix: Bytes, request: Request) => Request;
  readonly response?: (prefix: Bytes, response: Response) => Response | Promise<Response>;
};

/** Builds a call of the namespace from the ordinary one. */
type Adapter = (ordinary: Method) => Method;

/** The first two parameters only give the translation its types. */
function translate<Request, Response>(
  _request: Message<Request>,
  _response: Message<Response>,
  translation: Translation<Request, Response>,
): Adapter {
  // A relayed request would reach the leader without the prefix.
  return ({ relay: _relay, relayDecoded: _relayDecoded, ...ordinary }) => ({
    ...ordinary,
    async run(call, request) {
      const prefix = getNamespace(call);
      const result = await ordinary.run(call, translation.request(prefix, request as Request));
      return (await translation.response?.(prefix, result as Response)) ?? result;
    },
  });
}

const unchanged: Adapter = (ordinary) => ordinary;

const translatePut = translate(schema.putRequest, schema.putResponse, {
  request: prefixKey,
  response: stripPut,
});

const adapters: Readonly<Record<string, Adapter>> = {
  "etcdserverpb.KV/Range": translate(schema.rangeRequest, schema.rangeResponse, {
    request(prefix, request) {
      // Otherwise the permission for it would be checked first.
      if (request.key === "") throw new EtcdError("emptyKey");
      return prefixRange(prefix, request);
    },
    response: (prefix, response) => clientWork.runSteps(stripRange(prefix, response)),
  }),
  "etcdserverpb.KV/Put": (ordinary) => ({
    ...translatePut(ordinary),
    relayDecoded(call, request: schema.PutRequest) {
      // Only a previous value has a key to translate.
      if (request.prev_kv) return null;
      return relayPut(call, encodeView(schema.putRequest, prefixKey(getNamespace(call), request)));
    },
  }),
  "etcdserverpb.KV/DeleteRange": translate(schema.deleteRangeRequest, schema.deleteRangeResponse, {
    request: prefixRange,
    response: (prefix, response) => clientWork.runSteps(stripDeletion(prefix, response)),
  }),
  "etcdserverpb.KV/Txn": translate(schema.txnRequest, schema.txnResponse, {
    request: prefixTxn,
    response: (prefix, response) => clientWork.runSteps(stripTxn(prefix, response)),
  }),
  "etcdserverpb.KV/Compact": () =>
    leaderMethod("etcd/erase", schema.compactionRequest, schema.compactionResponse),
  "etcdserverpb.Lease/LeaseGrant": unchanged,
  "etcdserverpb.Lease/LeaseRevoke": unchanged,
  "etcdserverpb.Lease/LeaseTimeToLive": translate(
    schema.leaseTimeToLiveRequest,
    schema.leaseTimeToLiveResponse,
    {
      request: (_prefix, request) => request,
      response: (prefix, response) => ({
        ...response,
        keys: response.keys.flatMap((key) => (key.startsWith(prefix) ? strip(prefix, key) : [])),
      }),
    },
  ),
  "etcdserverpb.Lease/LeaseLeases": () =>
    method(schema.leaseLeasesRequest, schema.leaseLeasesResponse, (call) =>
      listLeases(call, getNamespace(call)),
    ),
  "v3lockpb.Lock/Lock": translate(concurrency.lockRequest, concurrency.lockResponse, {
    request: prefixName,
    response: (prefix, response) => ({ ...response, key: strip(prefix, response.key) }),
  }),
  "v3lockpb.Lock/Unlock": translate(concurrency.unlockRequest, concurrency.unlockResponse, {
    request: prefixKey,
  }),
  "v3electionpb.Election/Campaign": translate(
    concurrency.campaignRequest,
    concurrency.campaignResponse,
    {
      request: prefixName,
      response: (prefix, { header, leader }) => ({
        header,
        leader: leader && {
          ...leader,
          name: strip(prefix, leader.name),
          key: strip(prefix, leader.key),
        },
      }),
    },
  ),
  "v3electionpb.Election/Proclaim": translate(
    concurrency.proclaimRequest,
    concurrency.proclaimResponse,
    { request: prefixLeader },
  ),
  "v3electionpb.Election/Resign": translate(concurrency.resignRequest, concurrency.resignResponse, {
    request: prefixLeader,
  }),
  "v3electionpb.Election/Leader": translate(concurrency.leaderRequest, concurrency.leaderResponse, {
    request: prefixName,
    response: stripLeader,
  }),
  "etcdserverpb.Cluster/MemberList": unchanged,
  "etcdserverpb.Cluster/MemberAdd": unchanged,
  "etcdserverpb.Cluster/MemberRemove": unchanged,
  "etcdserverpb.Cluster/MemberUpdate": unchanged,
  "etcdserverpb.Cluster/MemberPromote": unchanged,
  "etcdserverpb.Maintenance/Status": unchanged,
  "etcdserverpb.Maintenance/Alarm": unchanged,
  // Nothing to do, as for root: each member cleans its files by itself.
  "etcdserverpb.Maintenance/Defragment": () =>
    method(schema.defragmentRequest, schema.defragmentResponse, async () => ({})),
  "etcdserverpb.Auth/AuthStatus": unchanged,
  // The sidecar has signed in already, so any name and password will do.
  "etcdserverpb.Auth/Authenticate": () =>
    method(schema.authenticateRequest, schema.authenticateResponse, async () => ({
      token: sidecarToken,
    })),
  "grpc.health.v1.Health/Check": unchanged,
};

const refuse: Adapter = ({ request, response }) => ({
  request,
  response,
  run: () => Promise.reject(new EtcdError("outsideNamespace")),
});

export const namespaceCalls: Readonly<Record<string, Method>> = Object.fromEntries(
  Object.entries(calls).map(([path, ordinary]) => [path, (adapters[path] ?? refuse)(ordinary)]),
);

export function prefixName<Request extends { readonly name: Bytes }>(
  prefix: Bytes,
  request: Request,
): Request {
  return { ...request, name: toBytes(prefix + request.name) };
}

function prefixLeader<Request extends { readonly leader: LeaderKey | null }>(
  prefix: Bytes,
  request: Request,
): Request {
  const { leader } = request;
  return { ...request, leader: leader && prefixName(prefix, prefixKey(prefix, leader)) };
}

type LeaderKey = ValueOf<typeof concurrency.leaderKey>;
type LeaderResponse = ValueOf<typeof concurrency.leaderResponse>;

export function stripLeader(prefix: Bytes, { header, kv }: LeaderResponse): LeaderResponse {
  return { header, kv: kv && withoutPrefix(kv, prefix) };
}

function strip(prefix: Bytes, key: Bytes): Bytes {
  return toBytes(key.slice(prefix.length));
}
