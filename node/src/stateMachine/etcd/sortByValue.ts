/**
 * Sorts versions by their values, which together may be larger than memory. It sorts by the values' prefixes, and then sorts each group of equal prefixes by what follows.
 */

import { type Steps, sortSteps } from "../../store/steps.ts";
import { StoredVersion, visitLoaded } from "../../store/storedValues.ts";
import type { Version } from "../../store/version.ts";
import { saltBytes } from "../../store/writes.ts";

/** Memory budget for the slices of values that are compared in one pass. */
const comparedBytesMax = 16_777_216;
const partBytesMin = 32;
const groupedAtOnce = 1_000;

type Keyed = { readonly version: Version; readonly part: string };
/** Versions whose values agree in their first `from` bytes. */
type Group = { readonly versions: readonly Version[]; readonly from: number | null };

/** Equal values keep their order. @param sign -1 for descending @throws ValueUnavailableError */
export function* sortByValue(versions: readonly Version[], sign: number): Steps<Version[]> {
  const sorted: Version[] = [];
  /** A stack of the groups that remain to be sorted. `from` is null if nothing is left to compare. */
  const pendingGroups: Group[] = [{ versions, from: 0 }];
  for (let group = pendingGroups.pop(); group !== undefined; group = pendingGroups.pop()) {
    if (group.from === null || group.versions.length < 2) {
      for (const version of group.versions) sorted.push(version);
      if (sorted.length % groupedAtOnce === 0) yield;
    } else {
      const subgroups = yield* splitGroup(group.versions, group.from, sign);
      for (const part of subgroups.reverse()) pendingGroups.push(part);
    }
  }
  return sorted;
}

function* splitGroup(versions: readonly Version[], from: number, sign: number): Steps<Group[]> {
  const width = Math.max(partBytesMin, Math.floor(comparedBytesMax / versions.length));
  const keyed: Keyed[] = [];
  yield* visitLoaded(versions, (version) => {
    return keyed.push({ version, part: readPart(version, from, from + width) }) > 0;
  });
  const order = (a: Keyed, b: Keyed) => (a.part === b.part ? 0 : a.part < b.part ? -sign : sign);
  const groups: (Group & { readonly versions: Version[] })[] = [];
  let previousPart: string | null = null;
  for (const [index, { version, part }] of (yield* sortSteps(keyed, order)).entries()) {
    if (part === previousPart) groups.at(-1)?.versions.push(version);
    else groups.push({ versions: [version], from: part.length < width ? null : from + width });
    previousPart = part;
    if (index % groupedAtOnce === groupedAtOnce - 1) yield;
  }
  return groups;
}

/** Reads only the requested range from the file, because a slice of the whole value would keep that value in memory. */
function readPart(version: Version, start: number, end: number): string {
  if (!(version instanceof StoredVersion)) return version.value?.slice(start, end) ?? "";
  const [first, last] = [start, end].map(
    (offset) => saltBytes + Math.min(offset, version.valueBytes),
  );
  return version.file.reader.read(version, first ?? 0, last ?? 0);
}
