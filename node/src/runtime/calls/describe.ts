/** Describes the writes of a command in the log as JSON, for people and programs. */
import { leasePrefix } from "../../stateMachine/etcd/leases.ts";
import type { Bytes } from "../../store/bytes.ts";
import {
  decodeOpenWrites,
  isConcealed,
  isSealed,
  type OpenWrite,
  readSealedValues,
  type SpaceName,
} from "../../store/writes.ts";
import type { MayRead } from "../nodeApi.ts";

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
      const valueFields =
        write.kind === "put" && mayRead(write.key) ? describeValue(write.space, value) : {};
      described.push({ ...describeWrite(write, mayRead), ...valueFields });
    }
  }
  return { writes: described, ...author };
}

/**
 * Callers who may read a key may know who wrote it. The cluster's own keys reveal no author, and nobody learns the author of
 * private writes.
 */
export function mayKnowAuthor(writes: readonly OpenWrite[], mayRead: MayRead): boolean {
  if (writes.some(isConcealed)) return false;
  const changed = writes.flatMap((write) => {
    if (write.kind === "put") return { key: write.key, space: write.space };
    return write.kind === "delete" ? { key: write.from, space: write.space } : [];
  });
  const data = changed.filter(({ space }) => space === "data");
  if (data.length > 0) return data.some(({ key }) => mayRead(key));
  // Any user may list the leases, but may not see who owns them.
  return changed.some(({ key, space }) => !key.startsWith(leasePrefix) && mayRead(key, space));
}

function describeWrite(
  write: Exclude<OpenWrite, { kind: "author" | "response" }>,
  mayRead: MayRead,
): object {
  switch (write.kind) {
    case "put": {
      const { key, space } = write;
      const lease = write.lease === "" || !mayRead(key, space) ? {} : { lease: toHex(write.lease) };
      return { put: formatKey(key, space, mayRead), ...describeSpace(space), ...lease };
    }
    case "delete": {
      const { from, space } = write;
      const to = write.to === null ? null : formatKey(write.to, space, mayRead);
      return { delete: formatKey(from, space, mayRead), to, ...describeSpace(space) };
    }
    case "compact":
      return { compact: write.revision };
    default:
      return write satisfies never;
  }
}

/** The names of the cluster's own keys reveal leases, users and idempotency keys, so they are shortened. */
function formatKey(key: Bytes, space: SpaceName, mayRead: MayRead): string {
  if (space === "data" || mayRead(key, space)) return formatBytes(key);
  return `${key.slice(0, key.indexOf("/") + 1)}…`;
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
