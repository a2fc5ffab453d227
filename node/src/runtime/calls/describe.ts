/** Describes the writes of a command in the log as JSON, for people and programs. */
import { leasePrefix } from "../../stateMachine/etcd/leases.ts";
import { type Bytes, singleKey } from "../../store/bytes.ts";
import {
  decodeOpenWrites,
  findNamedKeys,
  isSealed,
  type OpenWrite,
  privateWrapper,
  readSealedValues,
  type SpaceName,
} from "../../store/writes.ts";
import type { MayRead } from "../api/evidence.ts";

/** Longer values are shown by their length, as a page of the log holds a thousand entries. */
const valueBytesMax = 256;

/** @param payload the whole payload, or only its open (unsealed) part, in which case values are omitted */
export function describePayload(payload: Uint8Array, mayRead: MayRead): unknown {
  const writes = decodeOpenWrites(payload);
  // Entries of version 0.1 contain the request instead of the writes.
  if (writes === null) return { request: Buffer.from(payload).toString("latin1") };
  const values = readSealedValues(payload).values();
  const described: object[] = [];
  let author = {};
  for (const write of writes) {
    const { value } = (isSealed(write) && values.next().value) || {};
    if (write.kind === "author") {
      if (value !== undefined && mayKnowAuthor(writes, mayRead))
        author = { author: formatBytes(value) };
    } else if (write.kind !== "response") {
      described.push(describeWrite(write, value, mayRead));
    }
  }
  return { writes: described, ...author };
}

/**
 * Callers who may read a key may know who wrote it. The cluster's own keys reveal no author, and nobody learns the author of
 * private writes.
 */
export function mayKnowAuthor(writes: readonly OpenWrite[], mayRead: MayRead): boolean {
  const changed = writes.flatMap((write) => findNamedKeys(write) ?? []);
  if (changed.some(({ from, space }) => space === "system" && from === privateWrapper))
    return false;
  const data = changed.filter(({ space }) => space === "data");
  if (data.length > 0) return data.some(mayRead);
  // Any user may list the leases, but may not see who owns them.
  return changed.some((keys) => !keys.from.startsWith(leasePrefix) && mayRead(keys));
}

function describeWrite(
  write: Exclude<OpenWrite, { kind: "author" | "response" }>,
  value: Bytes | undefined,
  mayRead: MayRead,
): object {
  if (write.kind === "compact") return { compact: write.revision };
  const { space } = write;
  if (write.kind === "delete") {
    const format = mayRead(write) ? formatBytes : (key: Bytes) => hideKey(key, space);
    const to = write.to === null ? null : format(write.to);
    return { delete: format(write.from), to, ...describeSpace(space) };
  }
  if (!mayRead({ ...singleKey(write.key), space }))
    return { put: hideKey(write.key, space), ...describeSpace(space) };
  return {
    put: formatBytes(write.key),
    ...describeSpace(space),
    ...(write.lease !== "" && { lease: toHex(write.lease) }),
    ...describeValue(space, value),
  };
}

/** Users choose the whole name of a client's key. The first part of an internal key is only its kind. */
function hideKey(key: Bytes, space: SpaceName): string {
  return space === "data" ? "…" : `${key.slice(0, key.indexOf("/") + 1)}…`;
}

/** Most keys are in the clients' key space, `data`, so that space is not named. */
function describeSpace(space: SpaceName): object {
  return space === "data" ? {} : { space };
}

/** The cluster's own values include responses to clients, which nobody else may see. */
function describeValue(space: SpaceName, value: Bytes | undefined): object {
  if (value === undefined || space === "system") return {};
  return value.length > valueBytesMax
    ? { valueBytes: value.length }
    : { value: formatBytes(value) };
}

/** As text if the bytes are valid UTF-8, and otherwise as hex. */
function formatBytes(bytes: Bytes): string {
  const buffer = Buffer.from(bytes, "latin1");
  const text = buffer.toString("utf8");
  return Buffer.from(text).equals(buffer) ? text : `0x${toHex(bytes)}`;
}

function toHex(bytes: Bytes): string {
  return Buffer.from(bytes, "latin1").toString("hex");
}
