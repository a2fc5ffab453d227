/**
 * Remembers the versions that were replaced since the last signed checkpoint, so that the state at that checkpoint can
 * be put together again. Compaction does not wait for this, and no value file is kept for it.
 *
 * Signatures arrive after their mark, so the same is done for the last few marks. Each list has at most one version of
 * each key: the one that the key had at the mark.
 */

import type { Bytes } from "../../store/bytes.ts";
import { type Erasures, isErased } from "../../store/erasures.ts";
import { isDeletion, versionBytes } from "../../store/keyspace.ts";
import type { Moment } from "../../store/store.ts";
import { StoredVersion, valueSize } from "../../store/storedValues.ts";
import type { Version } from "../../store/version.ts";
import type { SpaceName } from "../../store/writes.ts";

export type Replaced = {
  readonly space: SpaceName;
  /** The revision of the next version. */
  readonly replacedAt: number;
  /** May be exchanged for a copy whose value is in memory. */
  version: Version;
  /** Set in such a copy, so that damage to its saved value can be found. */
  valueHash?: Bytes;
};

export type MarkedState = {
  readonly index: number;
  readonly timeMs: number;
  readonly moment: Moment;
  readonly replaced: Replaced[];
};

export type ReplacedVersions = {
  /** Call this for each committed change, before it can be compacted. */
  noteChange(space: SpaceName, version: Version): void;
  noteMark(mark: Omit<MarkedState, "replaced">): void;
  /** Call this when a snapshot has replaced the state. */
  forgetMarks(): void;
  /** Gives up the states that have erased data. Normally a later state has long been signed. */
  forgetErased(erasures: Erasures): void;
  /** Forgets all earlier marks. @returns null if the mark is not known */
  takeMark(index: number): MarkedState | null;
  /** From now on adds to this state's list, and no longer to the previous one's. */
  follow(signed: MarkedState): void;
};

const marksMax = 16;
/** Beyond this much memory, only the last two marks wait for their signatures. */
const waitingBytesMax = 16_777_216;

export function trackReplacedVersions(): ReplacedVersions {
  /** Each list ends where the next mark begins. */
  let marks: (MarkedState & { bytes: number })[] = [];
  let signed: MarkedState | null = null;
  const sumBytes = () => marks.reduce((sum, { bytes }) => sum + bytes, 0);

  return {
    noteChange(space, { previous: version, modRevision: replacedAt }) {
      if (version === null || isDeletion(version)) return;
      const replaced = { space, replacedAt, version };
      if (signed !== null && wasCurrentAt(signed, replaced)) signed.replaced.push(replaced);
      const mark = marks.at(-1);
      if (mark === undefined || !wasCurrentAt(mark, replaced)) return;
      mark.replaced.push(replaced);
      mark.bytes += measureReplaced(replaced);
    },
    noteMark(mark) {
      marks.push({ ...mark, replaced: [], bytes: 0 });
      while (marks.length > marksMax || (marks.length > 2 && sumBytes() > waitingBytesMax))
        marks.shift();
    },
    forgetMarks() {
      marks = [];
    },
    forgetErased(erasures) {
      marks = marks.slice(marks.findLastIndex((mark) => hasErased(mark, erasures)) + 1);
      if (signed === null || !hasErased(signed, erasures)) return;
      signed.replaced.length = 0;
      signed = null;
    },
    takeMark(index) {
      const mark = marks.find((candidate) => candidate.index === index);
      if (mark === undefined) return null;
      const since = marks.slice(marks.indexOf(mark));
      marks = since.slice(1);
      const replaced = since.flatMap((later) =>
        later.replaced.filter((each) => wasCurrentAt(mark, each)),
      );
      return { index, timeMs: mark.timeMs, moment: mark.moment, replaced };
    },
    follow(state) {
      signed = state;
    },
  };
}

/** Approximate memory use. */
export function measureReplaced({ version }: Replaced): number {
  return (
    versionBytes + version.key.length + (version instanceof StoredVersion ? 0 : valueSize(version))
  );
}

/** A service's data are also in internal keys, such as its finished timers. */
function hasErased({ replaced }: MarkedState, erasures: Erasures): boolean {
  const byServices = [...erasures].filter(([owner]) => owner.startsWith("tables/"));
  const recordedAt = Math.max(0, ...byServices.map(([, erasure]) => erasure.recordedAt));
  return replaced.some(({ space, version, replacedAt }) =>
    space === "data" ? isErased(erasures, version.key, replacedAt) : replacedAt <= recordedAt,
  );
}

function wasCurrentAt({ moment }: MarkedState, { space, replacedAt, version }: Replaced): boolean {
  return version.modRevision <= moment[space] && moment[space] < replacedAt;
}
