/** Whether a mandate is confirmed: it has enough blocks that the chain is not expected to revert it. */
import type { Log } from "../../runtime/ports.ts";
import { readWithQuorum } from "../endpoints/quorumRead.ts";
import { type Endpoint, RpcRefusal } from "../endpoints/rpc.ts";
import { ChainError } from "../errors.ts";
import { type ContractReader, mandateKey, type Snapshot } from "./contractReader.ts";

export type ConfirmationOptions = {
  readonly endpoints: readonly Endpoint[];
  readonly quorum: number;
  readonly readerOf: (endpoint: Endpoint) => ContractReader;
  /** The number of blocks that a mandate must have, including its own. With 1, every mandate is confirmed at once. */
  readonly confirmations: number;
  readonly log: Log;
};

/** An endpoint's response about one block, and whether that confirms the mandate at that block. */
type CachedCheck = { readonly snapshot: Snapshot; readonly confirmed: Promise<boolean> };

/**
 * Returns a function that takes a `mandateKey`. It tells whether a quorum of the endpoints report that the contract
 * already had this mandate `confirmations - 1` blocks ago. It never fails: if too few endpoints can respond, the
 * mandate is not confirmed.
 *
 * Each endpoint counts from its own newest block, which may differ from the others'. So this is not part of the
 * responses that must be equal for a view. Otherwise two honest endpoints one block apart would disagree whenever a
 * mandate becomes confirmed.
 */
export function createConfirmationCheck(
  options: ConfirmationOptions,
): (key: string) => Promise<boolean> {
  const { endpoints, quorum, readerOf, confirmations } = options;
  const reportUnable = createUnableReporter(options);
  const lastChecks = new Map<Endpoint, CachedCheck>();

  async function isConfirmed(key: string): Promise<boolean> {
    if (confirmations === 1) return true;
    const showing = new Map<Endpoint, Snapshot>();
    for (const endpoint of endpoints) {
      const latest = readerOf(endpoint).latest();
      if (latest !== null && mandateKey(latest.state.view) === key) showing.set(endpoint, latest);
    }
    // Reads may overlap, so an endpoint may show another mandate by now.
    if (showing.size < quorum) return false;
    try {
      return await readWithQuorum([...showing.keys()], quorum, {
        query: async (endpoint) => {
          const latest = showing.get(endpoint);
          return latest !== undefined && (await checkEndpoint(endpoint, latest));
        },
        toKey: String,
      });
    } catch (error) {
      if (error instanceof ChainError) return false;
      throw error;
    }
  }

  function checkEndpoint(endpoint: Endpoint, snapshot: Snapshot): Promise<boolean> {
    const before = lastChecks.get(endpoint);
    if (before?.snapshot === snapshot) return before.confirmed;
    const confirmed = decide(before, snapshot, () => hadMandateEarlier(endpoint, snapshot));
    lastChecks.set(endpoint, { snapshot, confirmed });
    return confirmed;
  }

  async function hadMandateEarlier(
    endpoint: Endpoint,
    { state: shown }: Snapshot,
  ): Promise<boolean> {
    const number = shown.block.number - BigInt(confirmations - 1);
    if (number < 0n) return false;
    try {
      const key = await readerOf(endpoint).readMandateAt(number);
      reportUnable(endpoint, null);
      return key === mandateKey(shown.view);
    } catch (error) {
      if (error instanceof RpcRefusal) reportUnable(endpoint, error.message);
      throw error;
    }
  }

  return isConfirmed;
}

/** If the previous block is known, no call is needed. Any other block may be on another branch. */
function decide(
  before: CachedCheck | undefined,
  { state: shown, parentHash }: Snapshot,
  query: () => Promise<boolean>,
): Promise<boolean> {
  if (before?.snapshot.state.block.hash !== parentHash) return query();
  const beganHere = mandateKey(before.snapshot.state.view) !== mandateKey(shown.view);
  if (beganHere) return Promise.resolve(false);
  return before.confirmed.then(
    (already) => already || query(),
    () => query(),
  );
}

/**
 * Returns a function that logs once when an endpoint cannot respond for old blocks. A null reason means that it can.
 */
function createUnableReporter({ log, confirmations }: ConfirmationOptions) {
  const unable = new Set<Endpoint>();
  return (endpoint: Endpoint, reason: string | null): void => {
    if (reason === null) {
      unable.delete(endpoint);
      return;
    }
    if (unable.has(endpoint)) return;
    unable.add(endpoint);
    const message = "the endpoint cannot read the contract's state at earlier blocks";
    log.warn({ endpoint: endpoint.name, reason, confirmations }, message);
  };
}
