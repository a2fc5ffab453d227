/**
 * Puts, the most frequent call. The member that receives one decodes neither the request nor the response: it forwards
 * both, and only completes the header.
 */
import { type PutRequest, putRequest, putResponse } from "../../stateMachine/etcd/schema.ts";
import { unwrapPut, unwrapPutResponse, wrapPut } from "../../stateMachine/etcd/singlePut.ts";
import { decode, decodeText, encodeView } from "../../stateMachine/etcd/wire.ts";
import type { Call } from "./context.ts";
import type { Method } from "./method.ts";
import { sendTransaction, withMemberHeader } from "./relay.ts";
import { executeWithinBudget } from "./transactionBudget.ts";

export const put: Method = {
  request: putRequest,
  response: putResponse,
  async run(call, request) {
    return decode(putResponse, await relayPut(call, encodeView(putRequest, request as PutRequest)));
  },
  relay: relayPut,
};

/** @param request an encoded `PutRequest`, as a view that is valid until this returns */
export function relayPut(call: Call, request: Uint8Array): Promise<Uint8Array> {
  const command = wrapPut(request);
  const decoded = mayReturnPrevious(command)
    ? decodeText(putRequest, unwrapPut(command) ?? "")
    : null;
  const returned = decoded?.prev_kv ? [{ key: decoded.key }] : [];
  return executeWithinBudget(call, returned, () => sendTransaction(call, command)).then(
    ({ result }) => withMemberHeader(call, unwrapPutResponse(result)),
    (error: unknown) => {
      // If the leader cannot decode a request, its error lacks etcd's status code. Decoding the request here throws the
      // error with the right code.
      decodeText(putRequest, unwrapPut(command) ?? "");
      throw error;
    },
  );
}

/** Encoders write fields in order, so `prev_kv` is followed by at most two other flags, of two bytes each. */
function mayReturnPrevious(command: string): boolean {
  return command.includes("\x20\x01", command.length - 6);
}
