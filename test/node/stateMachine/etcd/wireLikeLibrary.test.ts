/**
 * Our Protocol Buffers against `protobufjs`, with random requests and responses of every call. Fields and the values of
 * enumerations are matched by their names, so a wrong number in our tables fails too.
 */
import * as fc from "fast-check";
import protobuf from "protobufjs";
import { expect, test } from "vitest";
import { calls } from "../../../../node/src/http/etcd/api.ts";
import { streams } from "../../../../node/src/http/etcd/streams.ts";
import type { Message, NamedField } from "../../../../node/src/stateMachine/etcd/message.ts";
import {
  decode,
  decodeText,
  encode,
  encodeParts,
  encodeSteps,
} from "../../../../node/src/stateMachine/etcd/wire.ts";
import { finish } from "../../../../node/src/store/steps.ts";
import { loadLibraryProtos } from "./libraryProtos.ts";

/** One value, in the form of our codec and in that of the library. */
type Sample = { readonly ours: unknown; readonly theirs: unknown };

const depthMax = 4;
const absent: Sample = { ours: null, theirs: undefined };
const protos = loadLibraryProtos();

const messages = Object.entries({ ...calls, ...streams }).flatMap(([path, call]) => {
  const [service = "", name = ""] = path.split("/");
  const { resolvedRequestType, resolvedResponseType } =
    protos.lookupService(service).methods[name] ?? {};
  if (!resolvedRequestType || !resolvedResponseType) throw new Error(`the library has no ${path}`);
  return [
    [`request of ${path}`, call.request, resolvedRequestType],
    [`response of ${path}`, call.response, resolvedResponseType],
  ] as const;
});

test.each(messages)("each codec reads what the other wrote: the %s", async (_, schema, type) => {
  const read = (bytes: Uint8Array) =>
    type.toObject(type.decode(bytes), { longs: String, bytes: String, defaults: true });
  await fc.assert(
    fc.property(drawMessage(schema, type, 0), ({ ours, theirs }) => {
      const written = Buffer.from(type.encode(type.fromObject(theirs as object)).finish());
      expect(decode(schema, written)).toEqual(ours);
      expect(decodeText(schema, written.toString("latin1"))).toEqual(ours);

      const expected = read(written);
      expect(read(encode(schema, ours))).toEqual(expected);
      expect(read(finish(encodeSteps(schema, ours)))).toEqual(expected);
      expect(read(Buffer.concat([...encodeParts(schema, ours)]))).toEqual(expected);
    }),
    { numRuns: 5 + 10 * schema.fields.length },
  );
});

function drawMessage(
  schema: Message<unknown>,
  type: protobuf.Type,
  depth: number,
): fc.Arbitrary<Sample> {
  const fields = schema.fields.map((field) => {
    const other = type.fields[field.name];
    if (other === undefined) throw new Error(`${type.name} has no field ${field.name}`);
    return drawField(field, other, depth).map((sample) => ({ ...sample, other }));
  });
  return fc.tuple(...fields).map((samples) => {
    const ours: Record<string, unknown> = {};
    const theirs: Record<string, unknown> = {};
    for (const { other, ...sample } of samples) {
      // A `oneof` has at most one field.
      const isTaken = other.partOf?.oneof.some((name) => theirs[name] !== undefined) ?? false;
      ours[other.name] = isTaken ? null : sample.ours;
      theirs[other.name] = isTaken ? undefined : sample.theirs;
    }
    return { ours, theirs };
  });
}

function drawField(field: NamedField, other: protobuf.Field, depth: number): fc.Arbitrary<Sample> {
  // The library writes default values that it is given. An etcd client leaves them out.
  const omitted = fc.constant(other.partOf ? absent : { ...absent, ours: field.initial });
  if (field.kind === "message" && depth === depthMax) return omitted;
  const value = drawValue(field, other, depth);
  if (!other.repeated) return fc.oneof(omitted, { arbitrary: value, weight: other.partOf ? 1 : 3 });
  return fc.array(value, { maxLength: 2 }).map((samples) => ({
    ours: samples.map(({ ours }) => ours),
    theirs: samples.map(({ theirs }) => theirs),
  }));
}

/** The library's type decides what is drawn, and ours only whether a number is a `bigint`. */
function drawValue(
  { type, kind }: NamedField,
  { type: otherType, resolvedType, fullName }: protobuf.Field,
  depth: number,
): fc.Arbitrary<Sample> {
  if (resolvedType instanceof protobuf.Type && typeof type === "function")
    return drawMessage(type(), resolvedType, depth + 1);
  if (resolvedType instanceof protobuf.Enum && typeof type === "object") {
    // The package `etcd3` writes NOT_EQUAL as NotEqual.
    const simplify = (name: string) => name.replaceAll("_", "").toLowerCase();
    return fc.constantFrom(...Object.keys(resolvedType.values)).map((theirs) => ({
      ours: type.find((name) => simplify(name) === simplify(theirs)),
      theirs,
    }));
  }
  const same = (value: unknown) => ({ ours: value, theirs: value });
  switch (otherType) {
    case "bool":
      return fc.boolean().map(same);
    case "string":
      return drawText(fc.string({ unit: "binary" }), ["\0", "\ufeffa", "ü😀"]).map(same);
    case "bytes":
      return drawText(
        fc.uint8Array().map((bytes) => Buffer.from(bytes).toString("latin1")),
        ["\0", "\xff"],
      ).map((ours) => ({ ours, theirs: Buffer.from(ours, "latin1") }));
    case "uint32":
    case "uint64":
    case "int64":
      return drawInteger(otherType, kind);
    default:
      throw new Error(`${fullName} is a ${otherType}, but our field is a ${kind}`);
  }
}

/** Some texts are so long that their length, or that of their message, needs a second byte. */
function drawText(short: fc.Arbitrary<string>, special: readonly string[]): fc.Arbitrary<string> {
  const long = fc.integer({ min: 120, max: 130 }).map((length) => "x".repeat(length));
  return fc.oneof(short, long, fc.constantFrom("", ...special));
}

function drawInteger(
  type: "uint32" | "uint64" | "int64",
  kind: NamedField["kind"],
): fc.Arbitrary<Sample> {
  const isBigInt = kind === "int64" || kind === "uint64";
  const bits = { uint32: 32n, uint64: isBigInt ? 64n : 53n, int64: isBigInt ? 63n : 53n }[type];
  const max = 2n ** bits - 1n;
  const min = type !== "int64" ? 0n : -max - (isBigInt ? 1n : 0n);
  const edges = [min, -1n, 0n, 127n, 128n, 2n ** 31n, 2n ** 32n, max];
  return fc
    .oneof(
      fc.bigInt({ min, max }),
      fc.constantFrom(...edges.filter((edge) => edge >= min && edge <= max)),
    )
    .map((value) => ({ ours: isBigInt ? value : Number(value), theirs: String(value) }));
}
