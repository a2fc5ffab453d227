/**
 * Half of the transactions put values that are long enough to be kept in files, so that the faults of disks reach those
 * files. The history has only the transaction's id. A value with any wrong byte stays as it is, and so the judge finds
 * that no transaction wrote it.
 */

/** Nodes keep values of 256 bytes or more in files. */
const largeBytes = 300;

/** @param id ends in a number, and has no blank */
export function encodeValue(id: string): string {
  return /[02468]$/.test(id) ? id.padEnd(largeBytes, ` ${id}`) : id;
}

export function decodeValue(value: string): string {
  const [id = ""] = value.split(" ", 1);
  if (value === encodeValue(id)) return id;
  return value === id ? `${id}, cut short` : value;
}
