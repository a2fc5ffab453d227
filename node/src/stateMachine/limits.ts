/** Size limits for data that members send each other in one piece. */

const mebibyte = 1_024 * 1_024;

/** Maximum size of a client's command, as in etcd. */
export const commandBytesMax = 1.5 * mebibyte;
/**
 * Maximum size of a command's writes, and of its response. A large key may appear up to four times in the entry that
 * deletes it. An entry that fits into no frame would reach no follower, and the cluster would stop.
 */
export const entryBytesMax = 7 * mebibyte;
/** Maximum size of the keys and values that a service's query reads, and of a page of the log. */
export const rangeBytesMax = 20 * mebibyte;
/** Maximum size of the response to a range request. gRPC clients reject messages of 2 GiB or more. */
export const responseBytesMax = 2_000 * mebibyte;
/** Maximum size of one key's numeric fields in a response, including tags and lengths. */
export const numbersBytes = 56;
/**
 * Maximum number of keys that a transaction with writes may read, as all other writes wait meanwhile. A transaction
 * that only reads has no such limit.
 */
export const scannedKeysMax = 1_000_000;
/**
 * Sorting compares each key about this many times or more, so a sorted key counts this many times towards
 * `scannedKeysMax`.
 */
export const sortedKeyWeight = 20;
/**
 * Maximum fraction of the JavaScript heap for the store. A snapshot from another member is read while the old state is
 * still in memory.
 */
export const storeShareOfHeap = 0.4;
