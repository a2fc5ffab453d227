/** How long members tolerate a leader's silence, if the cluster has set this for all of them. */
import { bytesOf } from "../store/bytes.ts";
import { versionAt } from "../store/keyspace.ts";
import type { Moment, Store } from "../store/store.ts";

/** The value is in digits. Only a service's commands write it. */
export const suspectAfterKey = "dstack-cluster/governance/suspectAfterMs";

/** @returns milliseconds; null if each member uses its own setting */
export function suspectAfterIn({ data }: Store, at: Moment): number | null {
  const held = versionAt(data, bytesOf(suspectAfterKey), at.data)?.value ?? null;
  return held === null ? null : Number(held);
}
