/**
 * Remembers the newest recovery that `connect` has read, so that it never takes the members from before it for the cluster.
 *
 * An endpoint with fewer recoveries normally lags, and is not counted. But a reorganisation can take a declaration back.
 * So such an endpoint counts again once its chain is well past the declaration's block, unless the recovered cluster has
 * passed verification by then. Clients may have written to it, and going back would be a rollback that nobody declared.
 */
import type { ContractState } from "../../node/src/chain/contract/contractReader.ts";
import { unreachable } from "../../node/src/chain/errors.ts";
import type { Contract } from "../verify/contract.ts";
import { describeBackup } from "../verify/recoveries/describeRecoveries.ts";

type View = Pick<ContractState, "recovery" | "block">;

export type RecoveryGuard = {
  /** @throws ChainError chain.unreachable if the view is from before a known recovery */
  requireCurrent(view: View): void;
  /** @returns the same contract, whose views are checked and remembered */
  wrap(contract: Contract): Contract;
  /** Makes the view's recoveries final, because one of its members has passed verification. */
  confirm(view: View): void;
  /** @returns a signal that aborts once the contract has another number of recoveries than this view */
  watch(view: View): AbortSignal;
};

/** How many blocks after the declaration's a chain must have without it. A short fork must not bring old members back. */
export const reorganisationBlocks = 12;

/** @param report called with a message whenever the number of recoveries changes */
export function createRecoveryGuard(report: (message: string) => void): RecoveryGuard {
  let known: View["recovery"];
  let confirmedCount = 0;
  let change = new AbortController();

  function requireCurrent(view: View): void {
    if (known === undefined || countRecoveries(view) >= known.number) return;
    const isTakenBack = view.block.number >= known.block + reorganisationBlocks;
    if (isTakenBack && countRecoveries(view) >= confirmedCount) return;
    throw unreachable(`block ${view.block.number} lacks the contract's recovery ${known.number}`);
  }

  function remember(view: View): void {
    // Reads overlap, so another one may have found a recovery since the endpoints responded.
    requireCurrent(view);
    const countBefore = known?.number ?? 0;
    known = view.recovery;
    if (countRecoveries(view) === countBefore) return;
    report(
      known !== undefined && known.number > countBefore
        ? `warning: with recovery ${known.number}, the contract's owner has rolled the cluster back to ${describeBackup(known)}. Members from before it get no connections.`
        : `warning: a reorganisation of the chain has taken recovery ${countBefore} back.`,
    );
    const ended = change;
    change = new AbortController();
    ended.abort();
  }

  return {
    requireCurrent,
    wrap: (contract) => ({
      ...contract,
      async read() {
        const cluster = await contract.read();
        remember(cluster);
        return cluster;
      },
    }),
    confirm(view) {
      confirmedCount = Math.max(confirmedCount, countRecoveries(view));
    },
    watch: (view) =>
      countRecoveries(view) === (known?.number ?? 0) ? change.signal : AbortSignal.abort(),
  };
}

export function countRecoveries({ recovery }: View): number {
  return recovery?.number ?? 0;
}
