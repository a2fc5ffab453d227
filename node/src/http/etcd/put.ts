/**
 * Puts, the most frequent call. The member that receives one decodes neither the request nor the answer: it forwards
 * both, and only completes the header.
 */
import { EtcdError } from "../../commands/etcd/errors.ts";
import {
  type Header,
  header,
  type PutRequest,
  putRequest,
  putResponse,
} from "../../commands/etcd/schema.ts";
import { headerEnd, putAnswerIn, transactionOf } from "../../commands/etcd/singlePut.ts";
import { decode, encode, encodeView } from "../../commands/etcd/wire.ts";
import { commandBytesMax } from "../../commands/limits.ts";
import { bytesIn, textOf } from "../../store/codec.ts";
import { type Call, memberHeaderOf, withLeader } from "./context.ts";
import type { Method } from "./method.ts";

export const put: Method = {
  request: putRequest,
  response: putResponse,
  async run(call, request) {
    return decode(putResponse, await relay(call, encodeView(putRequest, request as PutRequest)));
  },
  relay,
};

function relay(call: Call, request: Uint8Array): Promise<Uint8Array> {
  const given = textOf(request, 0, request.length);
  const command = transactionOf(given);
  if (command.length > commandBytesMax) return Promise.reject(new EtcdError("requestTooLarge"));
  const forwarded = { caller: call.caller, service: "etcd/txn", command };
  return withLeader(call, () => call.service.store.carryOut(forwarded, call.signal)).then(
    ({ result }) => withMember(call, putAnswerIn(result)),
    (error: unknown) => {
      // If the leader cannot read a request, its refusal lacks etcd's code. Decoding it here gives the fault its code.
      decode(putRequest, bytesIn(given));
      throw error;
    },
  );
}

/** The leader's header has only the revision. This member's own fields are appended to it. */
function withMember(call: Call, answer: string): Uint8Array {
  const own = encodedMemberHeader(call);
  const end = headerEnd(answer);
  const whole = Buffer.allocUnsafe(answer.length + own.length);
  whole.write(answer.slice(0, end), 0, "latin1");
  whole[1] = end - 2 + own.length;
  whole.set(own, end);
  whole.write(answer.slice(end), end + own.length, "latin1");
  return whole;
}

let lastEncoded: { readonly of: Header; readonly bytes: Uint8Array } | null = null;

/** Encoded once for all answers of a term. */
function encodedMemberHeader({ service }: Call): Uint8Array {
  const member = memberHeaderOf(service);
  if (lastEncoded?.of !== member) lastEncoded = { of: member, bytes: encode(header, member) };
  return lastEncoded.bytes;
}
