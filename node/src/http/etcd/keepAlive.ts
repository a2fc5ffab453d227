/** Has the leader renew leases, for as long as the client asks for it. */

import { EtcdError } from "../../commands/etcd/errors.ts";
import { leaseBytesOf } from "../../commands/etcd/keyValues.ts";
import { recordKeyOf } from "../../commands/etcd/leases.ts";
import type { ValueOf } from "../../commands/etcd/message.ts";
import { create } from "../../commands/etcd/message.ts";
import { leaseKeepAliveRequest, leaseKeepAliveResponse } from "../../commands/etcd/schema.ts";
import type { Bytes } from "../../store/bytes.ts";
import { versionAt } from "../../store/keyspace.ts";
import { nodeSignalOf } from "./callSignal.ts";
import { type Call, callMsMax, headerOf, withLeader } from "./context.ts";
import { command } from "./method.ts";
import type { Answers, Conversation } from "./streams.ts";

type Request = ValueOf<typeof leaseKeepAliveRequest>;
type Response = ValueOf<typeof leaseKeepAliveResponse>;
const messages = { request: leaseKeepAliveRequest, response: leaseKeepAliveResponse };

/** Unanswered requests of one client, which should wait for its answers. */
const waitingMax = 10_000;

/** Anybody may ask. If a missing lease made a log entry, strangers could fill the log. */
export async function lookFor(call: Call, lease: Bytes) {
  const look = (consistency: "local" | "linearizable") =>
    call.service.store.read(
      consistency,
      ({ system }, at) => ({
        isGranted: versionAt(system, recordKeyOf(lease), at.system) !== null,
        revision: at.data,
      }),
      { waitsForLeader: false },
    );
  const seen = await look("local");
  return seen.isGranted ? seen : await withLeader(call, () => look("linearizable"));
}

export function keepAlive(call: Call, answers: Answers<Response>): Conversation<Request> {
  // One after the other, so that answers come in the order of the requests.
  let last: Promise<void> = Promise.resolve();
  let waiting = 0;

  async function renew(request: Request): Promise<void> {
    // This ends the wait at a member that is cut off. The client then renews its lease elsewhere.
    const signal = AbortSignal.any([nodeSignalOf(call.signal), AbortSignal.timeout(callMsMax)]);
    const { isGranted, revision } = await lookFor({ ...call, signal }, leaseBytesOf(request.ID));
    if (!isGranted) {
      const none = { ID: request.ID, header: headerOf(call, revision) };
      answers.send(create(leaseKeepAliveResponse, none));
      return;
    }
    const answer = await command({ ...call, signal }, "etcd/lease-keep-alive", messages, request);
    const header = headerOf(call, answer.header?.revision ?? 0);
    answers.send(create(leaseKeepAliveResponse, { ...answer, header }));
  }

  return {
    receive(request) {
      waiting += 1;
      if (waiting > waitingMax) {
        answers.end(new EtcdError("tooManyRequests"));
        return;
      }
      last = last
        .then(() => renew(request))
        .catch((error: unknown) => answers.end(error))
        .finally(() => {
          waiting -= 1;
        });
    },
    drained: () => undefined,
    finished: () => void last.then(() => answers.end()),
  };
}
