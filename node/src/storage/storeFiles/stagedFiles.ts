/**
 * The value files of a restore. No manifest names them at first, and a restarted member learns of them only when it has
 * applied its log. So their names tell them from garbage: twelve zeros, and the revision at which they were begun.
 *
 * Invariant: such a file stays until a snapshot is durable that was taken after the switch, or after its batches were
 * discarded. From then on the store keeps it like any other file, or it is deleted.
 */
import { runInTurns } from "../../runtime/lib/runInTurns.ts";
import type { StagedFiles } from "../../runtime/state/storeFiles.ts";
import { readBatch, type StagedBatch } from "../../stateMachine/backup/stagedBatches.ts";
import type { Steps } from "../../store/steps.ts";
import { StoredVersion, sizeInFile } from "../../store/storedValues.ts";
import { batchesInFileOrder } from "./cleaning.ts";
import { copyValues } from "./copyValues.ts";
import type { Manifest } from "./manifest.ts";
import type { Retention } from "./retention.ts";
import type { Scrubber } from "./scrubber.ts";
import type { SnapshotWriter } from "./snapshotWriter.ts";
import type { ValueFiles } from "./valueFiles.ts";
import type { OpenValueFile } from "./valueReader.ts";
import type { WriteValues } from "./writeValues.ts";

export type StagedFilesOptions = Pick<StagedFiles, "belongsInFile"> & {
  /** The files in the directory that its snapshot does not name. */
  readonly unknownFiles: readonly string[];
  readonly values: Pick<ValueFiles, "open" | "reader">;
  readonly writeValues: WriteValues;
  readonly retention: Pick<Retention, "keep" | "markInUse">;
  readonly scrubber: Pick<Scrubber, "requestFetch">;
  readonly writer: Pick<SnapshotWriter, "requestRewrite">;
};

/** `unstagedAt` is a revision of the internal keys at which the file was no longer staged. */
type KeptFile = { readonly release: () => void; unstagedAt: number | null };

const namePattern = /^0{12}[0-9a-f]{12}\.values$/;
/** Records read per step, which takes about 0.3 ms. */
const recordsAtOnce = 128;

export function stagedFileName(fileNumber: number): string {
  return `${fileNumber.toString(16).padStart(24, "0")}.values`;
}

export function createStagedFiles(
  options: StagedFilesOptions,
): StagedFiles & { markDurable(manifest: Manifest | null): void } {
  const { values, retention, writeValues } = options;
  const kept = new Map<number, KeptFile>();
  let verified = new Set<number>();

  function keep(fileNumber: number): void {
    if (kept.has(fileNumber)) return;
    kept.set(fileNumber, {
      release: retention.keep([stagedFileName(fileNumber)]),
      unstagedAt: null,
    });
  }

  function open({ fileNumber, offset, length }: StagedBatch): OpenValueFile {
    keep(fileNumber);
    return values.open(stagedFileName(fileNumber), offset + length);
  }

  const listVersions = (batch: StagedBatch) =>
    new Promise<StoredVersion[]>((resolve) => runInTurns(listStoredVersions(batch, open), resolve));

  for (const name of options.unknownFiles)
    if (namePattern.test(name)) keep(Number.parseInt(name, 16));
  return {
    belongsInFile: options.belongsInFile,
    open,
    adopt(batches) {
      const inFiles = batches.filter(({ length }) => length > 0);
      for (const { fileNumber } of inFiles) retention.markInUse(stagedFileName(fileNumber));
      const unverified = inFiles.filter(({ revision }) => !verified.has(revision));
      for (const [file, awaited] of Map.groupBy(unverified, open)) {
        const isAwaited = (version: StoredVersion) =>
          version.file === file &&
          awaited.some(
            ({ offset, length }) => offset <= version.offset && version.offset < offset + length,
          );
        options.scrubber.requestFetch(isAwaited, [file]);
      }
    },
    async write(batch, bytes) {
      const { path } = open(batch).content;
      for (const versions of batchesInFileOrder(await listVersions(batch))) {
        const placed = versions.map((version) => {
          const start = version.offset - batch.offset;
          return {
            offset: version.offset,
            bytes: bytes.subarray(start, start + sizeInFile(version)),
          };
        });
        await writeValues(path, placed);
      }
      verified.add(batch.revision);
    },
    async copy(batch, fetchPiece) {
      const versions = await listVersions(batch);
      const missing = new Set(versions);
      await copyValues([versions], {
        values,
        writeValues,
        fetchPiece,
        // Before the switch, no member can look these values up by their keys.
        fetchValues: async () => undefined,
        isCancelled: () => false,
        onVerified: (version) => missing.delete(version),
        onMissing: () => undefined,
      });
      if (missing.size === 0) verified.add(batch.revision);
    },
    verified: () => verified,
    track(batches, revision) {
      if (kept.size === 0) return;
      verified = new Set(
        batches.map((batch) => batch.revision).filter((each) => verified.has(each)),
      );
      const staged = new Set(batches.map(({ fileNumber }) => fileNumber));
      for (const [fileNumber, file] of kept) {
        if (file.unstagedAt !== null || fileNumber > revision || staged.has(fileNumber)) continue;
        file.unstagedAt = revision;
        options.writer.requestRewrite();
      }
    },
    markDurable(manifest) {
      for (const [fileNumber, { unstagedAt, release }] of kept) {
        if (unstagedAt === null || (manifest?.at.system ?? 0) < unstagedAt) continue;
        kept.delete(fileNumber);
        release();
      }
    },
  };
}

function* listStoredVersions(
  batch: StagedBatch,
  open: StagedFiles["open"],
): Steps<StoredVersion[]> {
  const versions: StoredVersion[] = [];
  let count = 0;
  for (const [, record] of readBatch(batch, open)) {
    if (record instanceof StoredVersion) versions.push(record);
    count += 1;
    if (count % recordsAtOnce === 0) yield;
  }
  return versions;
}
