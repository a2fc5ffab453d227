/** Has the leader renew leases, for as long as the client asks for it. */

import { EtcdError } from "../../stateMachine/etcd/errors.ts";
import { leaseBytesOf } from "../../stateMachine/etcd/keyValues.ts";
import { recordKeyOf } from "../../stateMachine/etcd/leases.ts";
import type { ValueOf } from "../../stateMachine/etcd/message.ts";
import { leaseKeepAliveRequest, leaseKeepAliveResponse } from "../../stateMachine/etcd/schema.ts";
import type { Bytes } from "../../store/bytes.ts";
import { versionAt } from "../../store/keyspace.ts";
import { nodeSignalOf } from "./callSignal.ts";
import { type Call, callMsMax, headerOf, withLeader } from "./context.ts";
import { command } from "./method.ts";
import type { Answers, Conversation } from "./streamTypes.ts";

type Request = ValueOf<typeof leaseKeepAliveRequest>;
type Response = ValueOf<typeof leaseKeepAliveResponse>;
const messages = { request: leaseKeepAliveRequest, response: leaseKeepAliveResponse };

/** Unanswered requests of one client, which should wait for its answers. */
const waitingMax = 10_000;

/** Anybody may ask. If a missing lease made a log entry, strangers could fill the log. */
export async function lookFor(call: Call, leases: readonly Bytes[]) {
  const look = (consistency: "local" | "linearizable") =>
    call.service.store.read(
      consistency,
      ({ system }, at) => ({
        areGranted: leases.map(
          (lease) => versionAt(system, recordKeyOf(lease), at.system) !== null,
        ),
        revision: at.data,
      }),
      { waitsForLeader: false },
    );
  const seen = await look("local");
  return seen.areGranted.every(Boolean) ? seen : await withLeader(call, () => look("linearizable"));
}

/** Requests of one client that are handled together, so that they share the leader's confirmation. */
const batchMax = 256;

export function keepAlive(call: Call, answers: Answers<Response>): Conversation<Request> {
  const waiting: Request[] = [];
  // One batch after the other, so that answers come in the order of the requests.
  let working: Promise<void> | null = null;

  async function renewWaiting(): Promise<void> {
    try {
      while (waiting.length > 0) {
        // This ends the wait at a member that is cut off. The client then renews its lease elsewhere.
        const signal = AbortSignal.any([nodeSignalOf(call.signal), AbortSignal.timeout(callMsMax)]);
        const responses = await renewAll({ ...call, signal }, waiting.splice(0, batchMax));
        for (const response of responses) answers.send(response);
      }
    } catch (error) {
      waiting.length = 0;
      answers.end(error);
    }
    working = null;
  }

  return {
    receive(request) {
      if (waiting.length >= waitingMax) {
        answers.end(new EtcdError("tooManyRequests"));
        return;
      }
      waiting.push(request);
      // Starts after the other requests that have arrived with this one.
      working ??= Promise.resolve().then(renewWaiting);
    },
    drained: () => undefined,
    finished: () => void Promise.resolve(working).then(() => answers.end()),
  };
}

async function renewAll(call: Call, requests: readonly Request[]): Promise<Response[]> {
  const leases = requests.map(({ ID }) => leaseBytesOf(ID));
  const { areGranted, revision } = await lookFor(call, leases);
  const renewals = requests.map(async (request, at) => {
    const { ID } = request;
    if (!areGranted[at]) return { header: headerOf(call, revision), ID, TTL: 0 };
    const { header, TTL } = await command(call, "etcd/lease-keep-alive", messages, request);
    return { header: headerOf(call, header?.revision ?? 0), ID, TTL };
  });
  return await Promise.all(renewals);
}
