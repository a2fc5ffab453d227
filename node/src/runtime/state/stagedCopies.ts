/** Copies the files of a restore from the members that have them, and finds out who has verified which batches. */
import type { Boot } from "../../consensus/state/ids.ts";
import { getErrorMessage } from "../../errors.ts";
import { listBatches, type StagedBatch } from "../../stateMachine/backup/stagedBatches.ts";
import type { Log } from "../ports.ts";
import type { FileClient } from "./fileRequests.ts";
import type { Replicated } from "./replicated.ts";
import type { StoreFiles } from "./storeFiles.ts";

export type StagedCopiesOptions = {
  readonly files: Pick<StoreFiles, "staged" | "hasFreeSpace">;
  readonly client: Pick<FileClient, "fetchPieceFrom" | "listVerifiedBatches">;
  readonly replicated: () => Pick<Replicated, "read">;
  /** The other members of the roster. */
  readonly listOtherMembers: () => readonly Boot[];
  readonly nowMs: () => number;
  readonly log: Pick<Log, "warn">;
};

export type StagedCopies = {
  /** For this member and the others in the roster, the revisions of its verified batches; null if it is unreachable. */
  listVerified(): Promise<readonly (ReadonlySet<number> | null)[]>;
  /** Call this several times a second. @returns the round of copying that is in progress, if any; it never rejects */
  sweep(): Promise<void> | null;
  /** Resolves once no file is being written. */
  stop(): Promise<void>;
};

/** The pause after a failed write, or after a member has sent damaged values. */
const retryMs = 2_000;

export function createStagedCopies(options: StagedCopiesOptions): StagedCopies {
  const { files, client, nowMs } = options;
  const { staged } = files;
  const isMissing = ({ length, revision }: StagedBatch) =>
    length > 0 && !staged.verified().has(revision);
  let copying: Promise<void> | null = null;
  let retryAtMs = Number.NEGATIVE_INFINITY;
  /** This disk has been searched for the batches up to this revision, which an earlier boot may have written. */
  let searchedRevision = 0;
  /** Earlier batches are no longer staged. */
  let firstRevision = 0;
  let isStopped = false;

  async function copyAll(batches: readonly StagedBatch[]): Promise<void> {
    const others = options.listOtherMembers();
    const verified = await Promise.all(others.map(client.listVerifiedBatches));
    for (const batch of batches) {
      if (isStopped || batch.revision < firstRevision) return;
      await copy(
        batch,
        others.filter((_, position) => verified[position]?.has(batch.revision)),
      );
    }
  }

  async function copy(batch: StagedBatch, holders: readonly Boot[]): Promise<void> {
    if (batch.revision > searchedRevision && isMissing(batch))
      await staged.copy(batch, async () => null);
    searchedRevision = Math.max(searchedRevision, batch.revision);
    for (const holder of holders) {
      if (!isMissing(batch)) return;
      if (!(await files.hasFreeSpace())) throw new Error("the disk is nearly full");
      await staged.copy(batch, client.fetchPieceFrom(holder));
      if (isMissing(batch)) retryAtMs = nowMs() + retryMs;
    }
  }

  function onFailure(error: unknown): void {
    retryAtMs = nowMs() + retryMs;
    options.log.warn({ error: getErrorMessage(error) }, "could not store the files of a restore");
  }

  return {
    listVerified: () =>
      Promise.all([
        staged.verified(),
        ...options.listOtherMembers().map(client.listVerifiedBatches),
      ]),
    sweep() {
      const [batches, revision] = options
        .replicated()
        .read((store, { system }) => [listBatches(store, system), system] as const);
      staged.track(batches, revision);
      firstRevision = batches[0]?.revision ?? revision + 1;
      if (isStopped || nowMs() < retryAtMs || !batches.some(isMissing)) return copying;
      copying ??= copyAll(batches.filter(isMissing))
        .catch(onFailure)
        .finally(() => {
          copying = null;
        });
      return copying;
    },
    async stop() {
      isStopped = true;
      await copying;
    },
  };
}
