/**
 * A 64-bit id for a member or cluster, as etcd requires. It is taken from an address, `0x` and 40 hex digits, so
 * it is the same on every member.
 */
export function toEtcdId(address: string | null): bigint {
  return address === null ? 0n : BigInt(address.slice(0, 18));
}
