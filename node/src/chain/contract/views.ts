/** The contract's state, as a quorum of endpoints reports it. */
import {
  type ChainProgress,
  type EndpointHead,
  measureProgress,
  recordHead,
} from "../../runtime/contract/chainProgress.ts";
import type { ChainView } from "../../runtime/ports.ts";
import type { Disagreements } from "../endpoints/disagreements.ts";
import type { Endpoint } from "../endpoints/rpc.ts";
import { readContractWithQuorum } from "./commonBlock.ts";
import { type ConfirmationOptions, createConfirmationCheck } from "./confirmation.ts";
import { mandateKey, type Snapshot } from "./contractReader.ts";

export type Views = {
  /**
   * @returns the same object while nothing changes
   * @throws ChainError chain.unreachable, chain.disputed
   */
  read(turn?: number): Promise<ChainView>;
  /** Grows when the contract's state changes, and when it can be read again after a failure. */
  changeCount(): number;
  /** Whether the last read has failed. */
  isFailing(): boolean;
  /** As of each endpoint's last read; null if too many of those have failed. It makes no call. */
  progress(dateMs: number): ChainProgress | null;
  /**
   * A time that a quorum of the endpoints has shown the chain to have reached; 0 if none. It makes no call.
   * @param countsIdleTime adds the time since each endpoint's newest block was first read
   */
  reachedTimeMs(countsIdleTime: boolean): number;
  /** Number of the last block read, or of a later one that a quorum of the endpoints has; 0 if none. */
  newestBlockNumber(): bigint;
};

export function createViews(
  options: ConfirmationOptions & Pick<Disagreements, "beginRead">,
): Views {
  const { endpoints, quorum, getReader, beginRead } = options;
  const isConfirmed = createConfirmationCheck(options);
  let newest: { readonly text: string; readonly chainView: ChainView } | null = null;

  let changeCount = 0;
  let hasFailed = false;
  let reachedMs = 0;
  const heads = new Map<Endpoint, EndpointHead>();

  async function query(endpoint: Endpoint): Promise<Snapshot> {
    try {
      const snapshot = await getReader(endpoint).snapshot();
      heads.set(endpoint, recordHead(heads.get(endpoint), snapshot.state.block, performance.now()));
      reachedTimeMs(false);
      return snapshot;
    } catch (error) {
      heads.delete(endpoint);
      throw error;
    }
  }

  async function read(turn?: number): Promise<ChainView> {
    const agreed = await readContractWithQuorum(endpoints, quorum, {
      query,
      getReader,
      split: (snapshot) => ({ snapshot, rest: "" }),
      toKey: ({ text }) => text,
      // A lagging endpoint must not take the node back to an older block while other endpoints may have a newer block.
      isPreferred: ({ state }) => state.block.number >= newestBlockNumber(),
      onSettled: beginRead(),
      turn,
    }).catch((error: unknown) => {
      hasFailed = true;
      throw error;
    });
    const { state, text } = raiseToQuorumHeight(agreed);
    if (hasFailed || text !== newest?.text) changeCount += 1;
    hasFailed = false;
    const confirmed = await isConfirmed(mandateKey(state.view));
    const previousView = newest?.chainView;
    const isUnchanged = newest?.text === text && previousView?.block.hash === state.block.hash;
    if (previousView !== undefined && isUnchanged && previousView.view.confirmed === confirmed)
      return previousView;
    newest = { text, chainView: { ...state, view: { ...state.view, confirmed } } };
    return newest.chainView;
  }

  /**
   * A quorum agrees on the state, but the block is that of the last response, which may come from a stuck endpoint.
   * The newest block of all would not do, because a single endpoint can make it up.
   */
  function raiseToQuorumHeight(agreed: Snapshot): Snapshot {
    const height = progress(Date.now())?.height ?? 0n;
    if (agreed.state.block.number >= height) return agreed;
    const atHeight = endpoints
      .map((endpoint) => getReader(endpoint).latest())
      .find((latest) => latest?.text === agreed.text && latest.state.block.number === height);
    return atHeight ?? agreed;
  }

  function progress(dateMs: number): ChainProgress | null {
    return measureProgress([...heads.values()], quorum, { nowMs: performance.now(), dateMs });
  }

  function reachedTimeMs(countsIdleTime: boolean): number {
    const times = [...heads.values()].map(
      ({ block, firstReadAtMs }) =>
        block.timestampMs + (countsIdleTime ? Math.floor(performance.now() - firstReadAtMs) : 0),
    );
    reachedMs = Math.max(reachedMs, times.sort((a, b) => b - a)[quorum - 1] ?? 0);
    return reachedMs;
  }

  /** If only the last view counted, a stuck endpoint that always responds at the right moment would hold it for ever. */
  function newestBlockNumber(): bigint {
    const last = newest?.chainView.block.number ?? 0n;
    const height = progress(Date.now())?.height ?? 0n;
    return height > last ? height : last;
  }

  return {
    read,
    progress,
    reachedTimeMs,
    newestBlockNumber,
    changeCount: () => changeCount,
    isFailing: () => hasFailed,
  };
}
