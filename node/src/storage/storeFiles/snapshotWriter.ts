/** Writes the index for each snapshot. It remembers the last index, which the next snapshot may extend. */

import { join } from "node:path";
import type { Position } from "../../consensus/state/log.ts";
import type { SealKeys } from "../../runtime/state/storeFiles.ts";
import {
  masksVersion,
  readClusterVersion,
  secrecyVersion,
} from "../../stateMachine/clusterVersion.ts";
import { listCompactedDeletions } from "../../store/snapshot.ts";
import { type Steps, waitFor } from "../../store/steps.ts";
import { historyBegin, type Moment, type Store } from "../../store/store.ts";
import type { Disk } from "../disk.ts";
import { isSystemError } from "../faults.ts";
import { createMaskKey } from "../mask.ts";
import { randomFileName } from "./dataFile.ts";
import { countIndexBytes, listFiles, type Manifest, sealManifest } from "./manifest.ts";
import type { Retention } from "./retention.ts";
import type { ValueFiles } from "./valueFiles.ts";
import { canExtend, type WriteIndexOptions, writeIndex } from "./writeIndex.ts";

export type SnapshotWriter = {
  write(store: Store, moment: Moment, position: Position): Steps<Uint8Array | null>;
  estimateBytes(store: Store, moment: Moment): number;
  lastManifest(): Manifest | null;
  /** Call this when the store is replaced. A snapshot that is being written is dropped. */
  reset(last: Manifest | null): void;
  /** Makes the next snapshot write the whole index. */
  requestRewrite(): void;
  isRewriteDue(): boolean;
};

export type SnapshotWriterOptions = {
  readonly directory: string;
  readonly disk: Disk;
  readonly sealKeys: SealKeys;
  readonly values: Pick<ValueFiles, "find" | "appender">;
  readonly retention: Pick<Retention, "hold" | "keep" | "keepForSnapshot">;
  /** Called with the outcome of writing: null if all writes succeeded. */
  readonly onWritten: (error: NodeJS.ErrnoException | null) => void;
};

export function createSnapshotWriter(options: SnapshotWriterOptions): SnapshotWriter {
  const { directory, disk, values, retention } = options;
  let last: Manifest | null = null;
  let resets = 0;
  /** A rewrite that is requested during a snapshot applies to the next snapshot. */
  let [rewritesRequested, rewritesDone] = [0, 0];
  const isRewriteDue = () => rewritesDone < rewritesRequested;

  function* writeFiles(name: string, index: WriteIndexOptions): Steps<Manifest | null> {
    const file = yield* waitFor(disk.open(join(directory, name), "empty"));
    try {
      const deletions = yield* listCompactedDeletions(index.store.data, index.moment);
      const { pieces, valueFiles } = yield* writeIndex(file, index);
      const lengths = valueFiles.map((fileName) => ({
        name: fileName,
        bytes: values.find(fileName)?.bytes ?? 0,
      }));
      if (!(yield* waitFor(values.appender.flush()))) return null;
      const files = [...(index.base?.index ?? []), { name, mask: index.mask, pieces }];
      const masksValues = readClusterVersion(index.store, index.moment) >= secrecyVersion;
      return {
        at: index.moment,
        index: files,
        values: lengths,
        masksValues: masksValues || undefined,
        deletions: { version: 1, ...deletions },
      };
    } finally {
      yield file.close().catch(() => undefined);
    }
  }

  function* write(store: Store, moment: Moment, position: Position): Steps<Uint8Array | null> {
    const [resetsBefore, requested] = [resets, rewritesRequested];
    const isMasked = readClusterVersion(store, moment) >= masksVersion;
    const mask = isMasked ? createMaskKey().toString("hex") : undefined;
    const isFirstMasked = isMasked && last?.index[0]?.mask === undefined;
    const base =
      last !== null && !isRewriteDue() && !isFirstMasked && canExtend(last, moment) ? last : null;
    const name = randomFileName("index");
    const releases = [retention.hold(), retention.keep([name])];
    try {
      const manifest = yield* writeFiles(name, { store, moment, base, mask });
      options.onWritten(null);
      if (manifest === null || resets !== resetsBefore) return null;
      const state = sealManifest(manifest, position, options.sealKeys.current());
      retention.keepForSnapshot(state, listFiles(manifest));
      last = manifest;
      rewritesDone = requested;
      return state;
    } catch (error) {
      if (!isSystemError(error)) throw error;
      if (resets === resetsBefore) options.onWritten(error);
      // A member that is not up to date deletes no unknown files, so each attempt would leave one.
      yield disk.remove(join(directory, name)).catch(() => undefined);
      return null;
    } finally {
      for (const release of releases) release();
    }
  }

  return {
    write,
    estimateBytes: ({ system }, moment) =>
      last === null || historyBegin(moment) <= last.at.data
        ? system.bytes / 2
        : countIndexBytes(last.index),
    lastManifest: () => last,
    reset(restored) {
      resets += 1;
      last = restored;
      rewritesDone = rewritesRequested;
      // Clear any write error, because a failed snapshot is not retried.
      options.onWritten(null);
    },
    requestRewrite() {
      rewritesRequested += 1;
    },
    isRewriteDue,
  };
}
