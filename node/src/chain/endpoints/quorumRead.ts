/** Quorum reads: sends one request to all endpoints, and accepts a result once a quorum of them returns it. */
import { ChainError, unreachable } from "../errors.ts";
import { type Endpoint, RpcRefusal } from "./rpc.ts";

export type QuorumRead<T> = {
  readonly query: (endpoint: Endpoint) => Promise<T>;
  /** Results with equal keys are equal. */
  readonly toKey: (value: T) => string;
  /** If a result is not preferred, the remaining endpoints are awaited first. */
  readonly isPreferred?: (value: T) => boolean;
  /**
   * Saves calls where nobody waits. At first only a majority is asked, starting at this position. The others are asked
   * if those are slow, fail or disagree. The result needs the same quorum either way.
   */
  readonly turn?: number | undefined;
  /** Called once all endpoints that were asked have responded or failed. The call may have returned before. */
  readonly onSettled?: (settled: Settled<T>) => void;
};

export type EndpointResult<T> = {
  readonly endpoint: Endpoint;
  readonly value: T;
  readonly key: string;
};
export type EndpointFailure = { readonly endpoint: Endpoint; readonly reason: string };
export type Settled<T> = {
  readonly results: readonly EndpointResult<T>[];
  readonly failed: readonly EndpointFailure[];
  /** null if no response has a quorum. */
  readonly agreed: EndpointResult<T> | null;
};

const askOthersAfterMs = 1_000;

/** How many endpoints a read with a `turn` asks at first. Even with a quorum of 1, a stuck one is never asked alone. */
export function countAskedFirst(endpointCount: number, quorum: number): number {
  return Math.max(quorum, Math.floor(endpointCount / 2) + 1);
}

/**
 * Resolves as soon as `quorum` endpoints have returned the same result, so a slow one delays nobody.
 *
 * @throws ChainError chain.unreachable: too few responded; chain.disputed: too few agree
 */
export function readWithQuorum<T>(
  endpoints: readonly Endpoint[],
  quorum: number,
  read: QuorumRead<T>,
): Promise<T> {
  const { query, toKey, isPreferred = () => true, onSettled, turn } = read;
  const first = (turn ?? 0) % endpoints.length;
  const unasked = [...endpoints.slice(first), ...endpoints.slice(0, first)];
  const results: EndpointResult<T>[] = [];
  const failed: EndpointFailure[] = [];

  return new Promise((resolve, reject) => {
    const askOthers = () => unasked.splice(0).forEach(ask);
    const timer = turn === undefined ? undefined : setTimeout(askOthers, askOthersAfterMs);
    if (turn === undefined) askOthers();
    else unasked.splice(0, countAskedFirst(endpoints.length, quorum)).forEach(ask);

    function onResponse(): void {
      const agreed = findQuorum(results, quorum);
      const isGood = agreed !== null && isPreferred(agreed.value);
      const haveAllResponded = () =>
        results.length + failed.length + unasked.length === endpoints.length;
      if (failed.length > 0 || (haveAllResponded() && !isGood)) askOthers();
      const settled = haveAllResponded();
      // A promise settles only once, so later calls of resolve and reject have no effect.
      if (agreed !== null && (settled || isGood)) resolve(agreed.value);
      if (!settled) return;
      clearTimeout(timer);
      if (agreed === null) reject(noQuorumError(results, failed, quorum));
      onSettled?.({ results, failed, agreed });
    }

    function ask(endpoint: Endpoint): void {
      query(endpoint)
        .then(
          (value) => results.push({ endpoint, value, key: toKey(value) }),
          (error: unknown) =>
            failed.push({ endpoint, reason: describeEndpointError(endpoint, error) }),
        )
        .then(onResponse)
        .catch(reject);
    }
  });
}

function findQuorum<T>(
  results: readonly EndpointResult<T>[],
  quorum: number,
): EndpointResult<T> | null {
  const votes = (key: string) => results.filter((other) => other.key === key).length;
  return results.findLast(({ key }) => votes(key) >= quorum) ?? null;
}

function noQuorumError<T>(
  results: readonly EndpointResult<T>[],
  failed: readonly EndpointFailure[],
  quorum: number,
): ChainError {
  if (results.length < quorum) return unreachable(failed.map(({ reason }) => reason).join("; "));
  const listNames = (group: typeof results) =>
    group.map(({ endpoint }) => endpoint.name).join(", ");
  const majority = findQuorum(results, Math.floor(results.length / 2) + 1);
  const others = results.filter(({ key }) => key !== majority?.key);
  const minority = majority === null ? "" : `; in the minority: ${listNames(others)}`;
  const reason = `${listNames(results)} disagree, and fewer than ${quorum} return the same result${minority}`;
  return new ChainError({ code: "chain.disputed", reason }, `the chain is disputed: ${reason}`);
}

/** Why an endpoint did not respond, with its name. */
export function describeEndpointError(endpoint: Endpoint, error: unknown): string {
  if (error instanceof ChainError && "reason" in error.fault) return error.fault.reason;
  if (error instanceof RpcRefusal) return `${endpoint.name} refused: ${error.message}`;
  throw error;
}
