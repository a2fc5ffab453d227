/**
 * Messages of etcd's locks and elections, which have their own protobuf packages.
 *
 * @see https://etcd.io/docs/v3.5/dev-guide/api_concurrency_reference_v3/
 */
import { bytes, int, int64, message, part } from "./message.ts";
import { header, keyValue } from "./schema.ts";

const headed = { header: part(1, () => header) };

export const lockRequest = message({ name: bytes(1), lease: int64(2) });
export const lockResponse = message({ ...headed, key: bytes(2) });
export const unlockRequest = message({ key: bytes(1) });
export const unlockResponse = message(headed);

/**
 * The proof that a client holds the leadership: its key, and the revision
 * at which that key was created.
 */
export const leaderKey = message({ name: bytes(1), key: bytes(2), rev: int(3), lease: int64(4) });
export const campaignRequest = message({ name: bytes(1), lease: int64(2), value: bytes(3) });
export const campaignResponse = message({ ...headed, leader: part(2, () => leaderKey) });
export const leaderRequest = message({ name: bytes(1) });
export const leaderResponse = message({ ...headed, kv: part(2, () => keyValue) });
export const resignRequest = message({ leader: part(1, () => leaderKey) });
export const resignResponse = message(headed);
export const proclaimRequest = message({ leader: part(1, () => leaderKey), value: bytes(2) });
export const proclaimResponse = message(headed);
