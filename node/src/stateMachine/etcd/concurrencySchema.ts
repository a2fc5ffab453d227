/**
 * Messages of etcd's locks and elections, which have their own protobuf packages.
 *
 * @see https://etcd.io/docs/v3.7/dev-guide/api_concurrency_reference_v3/
 */
import { bytes, int, int64, message, nested } from "./message.ts";
import { header, keyValue } from "./schema.ts";

const headerField = { header: nested(1, () => header) };

export const lockRequest = message({ name: bytes(1), lease: int64(2) });
export const lockResponse = message({ ...headerField, key: bytes(2) });
export const unlockRequest = message({ key: bytes(1) });
export const unlockResponse = message(headerField);

/**
 * The proof that a client holds the leadership: its key, and the revision
 * at which that key was created.
 */
export const leaderKey = message({ name: bytes(1), key: bytes(2), rev: int(3), lease: int64(4) });
export const campaignRequest = message({ name: bytes(1), lease: int64(2), value: bytes(3) });
export const campaignResponse = message({ ...headerField, leader: nested(2, () => leaderKey) });
export const leaderRequest = message({ name: bytes(1) });
export const leaderResponse = message({ ...headerField, kv: nested(2, () => keyValue) });
export const resignRequest = message({ leader: nested(1, () => leaderKey) });
export const resignResponse = message(headerField);
export const proclaimRequest = message({ leader: nested(1, () => leaderKey), value: bytes(2) });
export const proclaimResponse = message(headerField);
