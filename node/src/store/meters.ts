/**
 * Running totals over the live keys of an interval. They are derived from the keys and never stored, so they are right
 * after a rollback, after a snapshot, and after entries from a leader that knows nothing of them.
 */
import { type Interval, isWithin } from "./bytes.ts";
import { type SortedRuns, visitFrom } from "./sortedRuns.ts";
import type { Version } from "./version.ts";

/** Must be a constant, because it identifies its totals. */
export type Meter = { readonly interval: Interval; readonly weigh: (version: Version) => number };
export type Reading = { readonly keyCount: number; readonly bytes: number };

type Keys = { readonly newest: SortedRuns<Version> };
type Total = { readonly meter: Meter; keyCount: number; bytes: number };

const totalsByKeys = new WeakMap<Keys["newest"], readonly Total[]>();

/** Only the first reading visits the interval's keys. */
export function readMeter({ newest }: Keys, meter: Meter): Reading {
  const totals = totalsByKeys.get(newest) ?? [];
  const known = totals.find((total) => total.meter === meter);
  const total = known ?? { meter, keyCount: 0, bytes: 0 };
  if (known === undefined) {
    visitFrom(newest, meter.interval.from, (version) => {
      if (!isWithin(version.key, meter.interval)) return false;
      addVersion(total, version, 1);
      return true;
    });
    totalsByKeys.set(newest, [...totals, total]);
  }
  return { keyCount: total.keyCount, bytes: total.bytes };
}

/** Call this when a version becomes the newest of its key (1), or stops being the newest (-1). */
export function updateMeters({ newest }: Keys, version: Version | null, sign: 1 | -1): void {
  const totals = totalsByKeys.get(newest);
  if (totals === undefined || version === null) return;
  for (const total of totals)
    if (isWithin(version.key, total.meter.interval)) addVersion(total, version, sign);
}

function addVersion(total: Total, version: Version, sign: 1 | -1): void {
  const isDeletion = version.version === 0;
  if (isDeletion) return;
  total.keyCount += sign;
  total.bytes += sign * total.meter.weigh(version);
}
