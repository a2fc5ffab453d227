/** Fetches the files of the snapshot that the leader offered last, and reports the outcome to the core. */
import type { FetchFiles } from "../../consensus/effect.ts";
import type { FilesFetched } from "../../consensus/input.ts";
import type { FileClient } from "./fileRequests.ts";
import type { FetchPiece, StoreFiles } from "./storeFiles.ts";

export type SnapshotFetcherOptions = {
  readonly files: Pick<StoreFiles, "fetch">;
  readonly client: Pick<FileClient, "fetchPieceFrom">;
  readonly report: (fetched: FilesFetched) => void;
  /** Called on an internal error, after which the node must stop. */
  readonly onInternalError: (error: unknown) => void;
};

export type SnapshotFetcher = {
  /**
   * Another leader's offer cancels the fetch in progress. The same leader's offer waits for it, because a fetch begins
   * with the index, and might otherwise never get to the values. Data that has already arrived is kept.
   */
  fetch(offer: FetchFiles): void;
  /** Resolves once no file is being written. */
  stop(): Promise<void>;
};

export function createSnapshotFetcher(options: SnapshotFetcherOptions): SnapshotFetcher {
  const { files, client, report, onInternalError } = options;
  let currentOffer: FetchFiles | null = null;
  let working: Promise<void> | null = null;
  let isStopped = false;
  /** Each function cancels the wait for one piece. */
  const pieceCancellers = new Set<(piece: null) => void>();

  const isCancelled = ({ from }: FetchFiles) => currentOffer?.from.bootKey !== from.bootKey;

  function createPieceFetcher(offer: FetchFiles): FetchPiece {
    const fetchPiece = client.fetchPieceFrom(offer.from);
    return async (request) => {
      if (isCancelled(offer)) return null;
      const { promise, resolve } = Promise.withResolvers<null>();
      pieceCancellers.add(resolve);
      const piece = await Promise.race([fetchPiece(request), promise]);
      pieceCancellers.delete(resolve);
      return piece;
    };
  }

  async function work(): Promise<void> {
    while (currentOffer !== null) {
      const offer: FetchFiles = currentOffer;
      const ownState = await files.fetch(offer, createPieceFetcher(offer), () =>
        isCancelled(offer),
      );
      if (currentOffer !== offer) continue;
      currentOffer = null;
      report({ kind: "files-fetched", state: offer.state, ownState });
    }
    working = null;
  }

  /** A former leader may never respond, so its pieces are not waited for. */
  function setOffer(offer: FetchFiles | null): void {
    const isSameLeader = offer !== null && !isCancelled(offer);
    currentOffer = offer;
    if (!isSameLeader) for (const cancel of pieceCancellers) cancel(null);
  }

  return {
    fetch(offer) {
      if (isStopped || currentOffer?.state === offer.state) return;
      setOffer(offer);
      working ??= work().catch(onInternalError);
    },
    async stop() {
      isStopped = true;
      setOffer(null);
      await working;
    },
  };
}
