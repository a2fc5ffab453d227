/** Forwards a transaction to the leader in the client's encoding, and returns the response in the leader's encoding. */

import type { CommandResult } from "../../runtime/api/storeAccess.ts";
import { EtcdError } from "../../stateMachine/etcd/errors.ts";
import { type Header, header, type TxnRequest } from "../../stateMachine/etcd/schema.ts";
import { headerEnd } from "../../stateMachine/etcd/singlePut.ts";
import { encode } from "../../stateMachine/etcd/wire.ts";
import { commandBytesMax } from "../../stateMachine/limits.ts";
import { type Bytes, toBytes } from "../../store/bytes.ts";
import { decodeLatin1 } from "../../store/codec.ts";
import { type Call, getMemberHeader, retryWithoutLeader } from "./context.ts";
import { executeWithinBudget, listReturned } from "./transactionBudget.ts";

/** @param encoded a view that is valid until this returns */
export function relayTransaction(
  call: Call,
  request: TxnRequest,
  encoded: Uint8Array,
): Promise<Uint8Array> {
  const command = toBytes(decodeLatin1(encoded, 0, encoded.length));
  const sent = executeWithinBudget(call, listReturned(request), () =>
    sendTransaction(call, command),
  );
  return sent.then(({ result }) => withMemberHeader(call, result));
}

export function sendTransaction(call: Call, command: Bytes): Promise<CommandResult> {
  if (command.length > commandBytesMax) return Promise.reject(new EtcdError("requestTooLarge"));
  const forwarded = { caller: call.caller, service: "etcd/txn", command };
  return retryWithoutLeader(call, () =>
    call.service.store.executeRequest(forwarded, call.signal, call.beforeWrite),
  );
}

/** The leader's header has only the revision. This member's own fields are appended to it. */
export function withMemberHeader(call: Call, response: string): Uint8Array {
  const memberHeader = encodedMemberHeader(call);
  const end = headerEnd(response);
  const combined = Buffer.allocUnsafe(response.length + memberHeader.length);
  combined.write(response.slice(0, end), 0, "latin1");
  combined[1] = end - 2 + memberHeader.length;
  combined.set(memberHeader, end);
  combined.write(response.slice(end), end + memberHeader.length, "latin1");
  return combined;
}

let lastEncoded: { readonly header: Header; readonly bytes: Uint8Array } | null = null;

/** The header is encoded once for all responses of a term. */
function encodedMemberHeader({ service }: Call): Uint8Array {
  const member = getMemberHeader(service);
  if (lastEncoded?.header !== member)
    lastEncoded = { header: member, bytes: encode(header, member) };
  return lastEncoded.bytes;
}
