/** Counts the calls that the three providers of a cluster in the production shape get. */
import type { OnProviderCall } from "../../../local/network/providerSet.ts";

export type ProviderCalls = {
  /** Pass this to `startCluster`, as `onProviderCall`. */
  readonly record: OnProviderCall;
  /** The calls of that account so far, as the mean of the providers. Refused calls count too. */
  count(account: number): number;
};

const providerCount = 3;

export function createProviderCalls(): ProviderCalls {
  const counts = new Map<number, number>();
  return {
    record: (_provider, account) => void counts.set(account, (counts.get(account) ?? 0) + 1),
    count: (account) => (counts.get(account) ?? 0) / providerCount,
  };
}
