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
/** Called when a value becomes the newest of its key (1), or stops being the newest (-1). */
type OnChange = (version: Version, sign: 1 | -1) => void;
type Follower = { readonly interval: Interval; readonly onChange: OnChange };

const followersByKeys = new WeakMap<Keys["newest"], readonly Follower[]>();
const totalsByKeys = new WeakMap<Keys["newest"], Map<Meter, Reading>>();

/** Only the first reading visits the interval's keys. */
export function readMeter(keys: Keys, meter: Meter): Reading {
  const totals = totalsByKeys.getOrInsertComputed(keys.newest, () => new Map());
  const known = totals.get(meter);
  if (known !== undefined) return { ...known };
  const total = { keyCount: 0, bytes: 0 };
  followKeys(keys, meter.interval, (version, sign) => {
    total.keyCount += sign;
    total.bytes += sign * meter.weigh(version);
  });
  totals.set(meter, total);
  return { ...total };
}

/**
 * Calls `onChange` for each live key of the interval, and then for every change.
 * @returns a function that ends this
 */
export function followKeys({ newest }: Keys, interval: Interval, onChange: OnChange): () => void {
  visitFrom(newest, interval.from, (version) => {
    if (!isWithin(version.key, interval)) return false;
    if (isLive(version)) onChange(version, 1);
    return true;
  });
  followersByKeys.set(newest, [...(followersByKeys.get(newest) ?? []), { interval, onChange }]);
  return () => {
    const others = followersByKeys.get(newest)?.filter((each) => each.onChange !== onChange);
    followersByKeys.set(newest, others ?? []);
  };
}

/** Call this when a version becomes the newest of its key (1), or stops being the newest (-1). */
export function updateMeters({ newest }: Keys, version: Version | null, sign: 1 | -1): void {
  const followers = followersByKeys.get(newest);
  if (followers === undefined || version === null || !isLive(version)) return;
  for (const { interval, onChange } of followers)
    if (isWithin(version.key, interval)) onChange(version, sign);
}

function isLive({ version }: Version): boolean {
  return version > 0;
}
