/**
 * The cluster-wide election timeout, if one is set: how long members wait without hearing from the leader before they
 * vote against it.
 */
import { toBytes } from "../store/bytes.ts";
import { versionAt } from "../store/keyspace.ts";
import type { Moment, Store } from "../store/store.ts";

/** The value is decimal text. Only a service's commands write it. */
export const suspectAfterKey = "dstack-cluster/governance/suspectAfterMs";

/** @returns milliseconds; null if each member uses its own setting */
export function readSuspectAfterMs({ data }: Store, moment: Moment): number | null {
  const stored = versionAt(data, toBytes(suspectAfterKey), moment.data)?.value ?? null;
  return stored === null ? null : Number(stored);
}
