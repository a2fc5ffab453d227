/** Passes a transaction to the leader as the client has encoded it, and the answer back as the leader has. */

import type { Placed } from "../../runtime/service.ts";
import { EtcdError } from "../../stateMachine/etcd/errors.ts";
import { type Header, header } from "../../stateMachine/etcd/schema.ts";
import { headerEnd } from "../../stateMachine/etcd/singlePut.ts";
import { encode } from "../../stateMachine/etcd/wire.ts";
import { commandBytesMax } from "../../stateMachine/limits.ts";
import { type Bytes, bytesOf } from "../../store/bytes.ts";
import { textOf } from "../../store/codec.ts";
import { type Call, memberHeaderOf, withLeader } from "./context.ts";

/** @param request an encoded `TxnRequest`, as a view that is valid until this returns */
export function relayTransaction(call: Call, request: Uint8Array): Promise<Uint8Array> {
  const command = bytesOf(textOf(request, 0, request.length));
  return sendTransaction(call, command).then(({ result }) => withMemberHeader(call, result));
}

export function sendTransaction(call: Call, command: Bytes): Promise<Placed> {
  if (command.length > commandBytesMax) return Promise.reject(new EtcdError("requestTooLarge"));
  const forwarded = { caller: call.caller, service: "etcd/txn", command };
  return withLeader(call, () => call.service.store.carryOut(forwarded, call.signal));
}

/** The leader's header has only the revision. This member's own fields are appended to it. */
export function withMemberHeader(call: Call, answer: string): Uint8Array {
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
