/** Whether a mandate is confirmed: it has enough blocks that the chain is not expected to revert it. */
import type { Log } from "../../runtime/ports.ts";
import { readWithQuorum } from "../endpoints/quorumRead.ts";
import { type Endpoint, RpcRefusal } from "../endpoints/rpc.ts";
import { ChainError } from "../errors.ts";
import { type ContractReader, mandateKey, type Snapshot } from "./contractReader.ts";

export type ConfirmationOptions = {
  readonly endpoints: readonly Endpoint[];
  readonly quorum: number;
  readonly getReader: (endpoint: Endpoint) => ContractReader;
  /** The number of blocks that a mandate must have, including its own. With 1, every mandate is confirmed at once. */
  readonly confirmations: number;
  readonly log: Log;
};

/** An endpoint's response about one block, and whether that confirms the mandate at that block. */
type CachedCheck = { readonly snapshot: Snapshot; readonly confirmed: Promise<boolean> };

/**
 * Returns a function that takes a `mandateKey`. It returns whether a quorum of the endpoints report that the contract
 * already had this mandate `confirmations - 1` blocks ago. It never fails: if too few endpoints can respond, the
 * mandate is not confirmed.
 *
 * Each endpoint counts back from its own newest block, which may differ between endpoints. So the confirmation is
 * checked separately from the contract's state, on which the endpoints must agree. Otherwise two honest endpoints one
 * block apart would disagree whenever a mandate becomes confirmed.
 */
export function createConfirmationCheck(
  options: ConfirmationOptions,
): (key: string) => Promise<boolean> {
  const { endpoints, quorum, getReader, confirmations } = options;
  const reportOldStateError = createOldStateWarning(options);
  const lastChecks = new Map<Endpoint, CachedCheck>();

  async function isConfirmed(key: string): Promise<boolean> {
    if (confirmations === 1) return true;
    const matchingSnapshots = new Map<Endpoint, Snapshot>();
    for (const endpoint of endpoints) {
      const latest = getReader(endpoint).latest();
      if (latest !== null && mandateKey(latest.state.view) === key)
        matchingSnapshots.set(endpoint, latest);
    }
    // Reads may overlap, so an endpoint may show another mandate by now.
    if (matchingSnapshots.size < quorum) return false;
    try {
      return await readWithQuorum([...matchingSnapshots.keys()], quorum, {
        query: async (endpoint) => {
          const latest = matchingSnapshots.get(endpoint);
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
    const previousCheck = lastChecks.get(endpoint);
    if (previousCheck?.snapshot === snapshot) return previousCheck.confirmed;
    const confirmed = checkUsingPrevious(previousCheck, snapshot, () =>
      hadMandateEarlier(endpoint, snapshot),
    );
    lastChecks.set(endpoint, { snapshot, confirmed });
    return confirmed;
  }

  async function hadMandateEarlier(endpoint: Endpoint, { state }: Snapshot): Promise<boolean> {
    const number = state.block.number - BigInt(confirmations - 1);
    if (number < 0n) return false;
    try {
      const key = await getReader(endpoint).readMandateAt(number);
      reportOldStateError(endpoint, null);
      return key === mandateKey(state.view);
    } catch (error) {
      if (error instanceof RpcRefusal) reportOldStateError(endpoint, error.message);
      throw error;
    }
  }

  return isConfirmed;
}

/**
 * Reuses the previous check if it was for the parent block, which can save the query. A check of any other block is not
 * reused, because that block may be on another fork.
 */
function checkUsingPrevious(
  previousCheck: CachedCheck | undefined,
  { state, parentHash }: Snapshot,
  query: () => Promise<boolean>,
): Promise<boolean> {
  if (previousCheck?.snapshot.state.block.hash !== parentHash) return query();
  const beganInThisBlock = mandateKey(previousCheck.snapshot.state.view) !== mandateKey(state.view);
  if (beganInThisBlock) return Promise.resolve(false);
  return previousCheck.confirmed.then(
    (wasConfirmed) => wasConfirmed || query(),
    () => query(),
  );
}

/**
 * Returns a function that logs one warning when an endpoint cannot read the state of old blocks. A null reason means
 * that the read succeeded.
 */
function createOldStateWarning({ log, confirmations }: ConfirmationOptions) {
  const failingEndpoints = new Set<Endpoint>();
  return (endpoint: Endpoint, reason: string | null): void => {
    if (reason === null) {
      failingEndpoints.delete(endpoint);
      return;
    }
    if (failingEndpoints.has(endpoint)) return;
    failingEndpoints.add(endpoint);
    const message = "the endpoint cannot read the contract's state at earlier blocks";
    log.warn({ endpoint: endpoint.name, reason, confirmations }, message);
  };
}
