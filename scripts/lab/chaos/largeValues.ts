/**
 * Half of the transactions put values that are long enough to be stored in files, so that disk faults affect those
 * files too. The history records only the transaction's id. A value with a corrupted byte is not decoded to an id, so
 * the checks report that no transaction wrote it.
 */

/** Nodes keep values of 256 bytes or more in files. */
const largeBytes = 300;

/**
 * Pads every second id to a large value.
 * @param id ends in a number, and contains no space
 */
export function encodeValue(id: string): string {
  return /[02468]$/.test(id) ? id.padEnd(largeBytes, ` ${id}`) : id;
}

export function decodeValue(value: string): string {
  const [id = ""] = value.split(" ", 1);
  if (value === encodeValue(id)) return id;
  return value === id ? `${id}, truncated` : value;
}
