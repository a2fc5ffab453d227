/** Random messages of etcd's API, generated from their own schema. */
import * as fc from "fast-check";
import type { Field, Message } from "../../../node/src/stateMachine/etcd/message.ts";

const keys = fc.constantFrom("", "a", "b", "a/7", "\0", "\xff");

const depthMax = 4;

function arbitraryField({ type, repeated, optional }: Field, depth: number): fc.Arbitrary<unknown> {
  const isMessage = typeof type === "function";
  if (isMessage && depth >= depthMax) return fc.constant(repeated ? [] : null);
  if (repeated) return fc.array(arbitraryValue(type, depth), { maxLength: 3 });
  const value = arbitraryValue(type, depth);
  return isMessage || optional ? fc.option(value, { nil: null }) : value;
}

function arbitraryValue(type: Field["type"], depth: number): fc.Arbitrary<unknown> {
  if (typeof type === "function") return arbitraryMessage(type(), depth + 1);
  switch (type) {
    case "bytes":
    case "string":
      return keys.filter((text) => type === "bytes" || text !== "\xff");
    case "bool":
      return fc.boolean();
    case "uint32":
    case "int":
      return fc.oneof(fc.integer({ min: 0, max: 9 }), fc.maxSafeInteger());
    case "int64":
    case "uint64":
      return fc.oneof(fc.bigInt(0n, 9n), fc.bigInt(0n, 2n ** 63n - 1n));
    default:
      return fc.constantFrom(...type);
  }
}

/** Any message of this kind, mostly with few keys and small numbers. */
export function arbitraryMessage({ fields }: Message<unknown>, depth = 0): fc.Arbitrary<unknown> {
  return fc.record(
    Object.fromEntries(fields.map((field) => [field.name, arbitraryField(field, depth)])),
  );
}

/** The message in gRPC's format: after a flag and its length. */
export function frameMessage(message: Uint8Array): Buffer {
  const head = Buffer.alloc(5);
  head.writeUInt32BE(message.length, 1);
  return Buffer.concat([head, message]);
}
