/** etcd's maintenance messages: hashes, snapshots, downgrades and leadership transfer. */
import { bytes, int, message, nested, oneOf, text, uint32, uint64 } from "./message.ts";
import { header } from "./schema.ts";

const headerField = { header: nested(1, () => header) };

export const downgradeRequest = message({
  action: oneOf(1, ["VALIDATE", "ENABLE", "CANCEL"]),
  version: text(2),
});
export const downgradeResponse = message({ ...headerField, version: text(2) });
export const hashRequest = message({});
export const hashResponse = message({ ...headerField, hash: uint32(2) });
export const hashKVRequest = message({ revision: int(1) });
export const hashKVResponse = message({
  ...headerField,
  hash: uint32(2),
  compact_revision: int(3),
  hash_revision: int(4),
});
export const moveLeaderRequest = message({ targetID: uint64(1) });
export const moveLeaderResponse = message(headerField);
export const snapshotRequest = message({});
export const snapshotResponse = message({
  ...headerField,
  remaining_bytes: int(2),
  blob: bytes(3),
  version: text(4),
});
