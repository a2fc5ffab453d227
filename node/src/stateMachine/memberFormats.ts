/** The record of what each member's services can read. Its content is opaque here: see runtime/state/memberFormats.ts. */
import { toBytes } from "../store/bytes.ts";
import type { Outcome } from "./handlerTypes.ts";
import { encodeRequest } from "./request.ts";
import type { Transaction } from "./transaction.ts";

export const memberFormatsKey = toBytes("memberFormats");

export function encodeRecordFormats(record: string): Uint8Array {
  const author = { caller: null, idempotencyKey: null };
  return encodeRequest({ ...author, service: "member-formats", command: record });
}

export function recordFormats(transaction: Transaction, record: string): Outcome {
  transaction.put("system", memberFormatsKey, toBytes(record));
  return { kind: "applied", result: "" };
}
