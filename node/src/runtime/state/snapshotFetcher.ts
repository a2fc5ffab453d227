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
  /** A newer offer cancels the fetch of an older offer. Data that has already arrived is kept. */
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

  function createPieceFetcher(offer: FetchFiles): FetchPiece {
    const fetchPiece = client.fetchPieceFrom(offer.from);
    return async (request) => {
      if (currentOffer !== offer) return null;
      const { promise, resolve } = Promise.withResolvers<null>();
      pieceCancellers.add(resolve);
      const piece = await Promise.race([fetchPiece(request), promise]);
      pieceCancellers.delete(resolve);
      return piece;
    };
  }

  async function work(): Promise<void> {
    for (let offer = currentOffer; offer !== null; offer = currentOffer) {
      const isComplete = await files.fetch(offer, createPieceFetcher(offer));
      if (currentOffer !== offer) continue;
      currentOffer = null;
      report({ kind: "files-fetched", state: offer.state, isComplete });
    }
    working = null;
  }

  /** A former leader may never respond, so its pieces are not waited for. */
  function setOffer(offer: FetchFiles | null): void {
    currentOffer = offer;
    for (const cancel of pieceCancellers) cancel(null);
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
