/**
 * A quorum read of the contract that also succeeds while apps anchor in every block.
 *
 * Each endpoint is read at its own newest block, so honest ones then rarely show the same anchor. If they agree on all
 * else, those that are ahead are asked about the block of one that lags. The result still has a quorum for its whole state.
 */
import { setTimeout as pause } from "node:timers/promises";
import { type QuorumRead, readWithQuorum } from "../endpoints/quorumRead.ts";
import type { Endpoint } from "../endpoints/rpc.ts";
import { ChainError, unreachable } from "../errors.ts";
import type { ContractReader, Snapshot } from "./contractReader.ts";

export type ContractRead<Value> = QuorumRead<Value> & {
  readonly getReader: (endpoint: Endpoint) => Pick<ContractReader, "confirms">;
  /** @returns the value's snapshot, and the rest of its key; null if it has no snapshot */
  readonly split: (value: Value) => { readonly snapshot: Snapshot; readonly rest: string } | null;
};

type Result<Value> = {
  readonly endpoint: Endpoint;
  readonly value: Value;
  readonly snapshot: Snapshot;
  readonly rest: string;
};

/** How long a further endpoint may take to break a tie. */
const tieMsMax = 250;
/** An endpoint that is further behind is stuck. */
const lagMsMax = 30_000;

/** @throws ChainError chain.unreachable, chain.disputed */
export async function readContractWithQuorum<Value>(
  endpoints: readonly Endpoint[],
  quorum: number,
  read: ContractRead<Value>,
): Promise<Value> {
  const results: Result<Value>[] = [];
  const tie = Promise.withResolvers<null>();
  const exact = readWithQuorum(endpoints, quorum, {
    ...read,
    async query(endpoint) {
      const value = await read.query(endpoint);
      const parts = read.split(value);
      if (parts !== null) results.push({ endpoint, value, ...parts });
      if (listCandidates(results, quorum).length > 0) tie.resolve(pause(tieMsMax, null));
      return value;
    },
  });

  async function findCommon(isWanted: (value: Value) => boolean = () => true) {
    const checks: Promise<Result<Value> | null>[] = [];
    const found = Promise.withResolvers<Result<Value>>();
    for (const { result, ahead } of listCandidates(results, quorum)) {
      if (!isWanted(result.value)) continue;
      const check = isShownBy(ahead, quorum - 1, result.snapshot, read).then((isShown) => {
        if (isShown) found.resolve(result);
        return isShown ? result : null;
      });
      checks.push(check);
      // An endpoint that hangs must not hold up the next candidate.
      const common = await Promise.race([found.promise, check, pause(tieMsMax, null)]);
      if (common !== null) return common;
    }
    return await Promise.race([found.promise, Promise.all(checks).then(() => null)]);
  }

  try {
    const agreed = exact.then((value) => ({ value }));
    const early =
      (await Promise.race([agreed, tie.promise])) ??
      (await Promise.race([agreed, findCommon(read.isPreferred)]));
    return (early ?? (await agreed)).value;
  } catch (error) {
    if (!(error instanceof ChainError)) throw error;
    const common = await findCommon();
    if (common === null) throw nameStuckEndpoints(error, results);
    return common.value;
  }
}

/** The message has no block numbers, because it is logged again whenever it changes. */
function nameStuckEndpoints(error: ChainError, results: readonly Result<unknown>[]): ChainError {
  const getBlockMs = ({ snapshot }: Result<unknown>) => snapshot.state.block.timestampMs;
  const newestMs = Math.max(...results.map(getBlockMs));
  const stuck = results.filter((result) => newestMs - getBlockMs(result) > lagMsMax);
  if (error.fault.code !== "chain.disputed" || stuck.length === 0) return error;
  const names = stuck
    .map(({ endpoint }) => endpoint.name)
    .sort()
    .join(", ");
  return new ChainError(
    error.fault,
    `${error.message}; more than ${lagMsMax / 1_000} s behind another endpoint: ${names}. Compare their newest blocks with a block explorer, and replace the endpoint that is wrong`,
  );
}

/** True if honest endpoints could have returned both, while only anchors were written. */
export function differsOnlyByLag(a: Snapshot, b: Snapshot): boolean {
  return (
    a.textWithoutAnchor === b.textWithoutAnchor &&
    a.state.block.number !== b.state.block.number &&
    Math.abs(a.state.block.timestampMs - b.state.block.timestampMs) <= lagMsMax
  );
}

/** The results, newest first, that would have a quorum if some endpoints were not ahead by an anchor. */
function listCandidates<Value>(results: readonly Result<Value>[], quorum: number) {
  const newestFirst = results.toSorted((a, b) =>
    Number(b.snapshot.state.block.number - a.snapshot.state.block.number),
  );
  return newestFirst.flatMap((result, position) => {
    const { snapshot, rest } = result;
    const ahead = newestFirst
      .slice(0, position)
      .filter(
        (other) =>
          other.rest === rest &&
          (other.snapshot.text === snapshot.text || differsOnlyByLag(other.snapshot, snapshot)),
      );
    const isTied = ahead.some((other) => other.snapshot.text !== snapshot.text);
    return quorum > 1 && isTied && ahead.length >= quorum - 1 ? [{ result, ahead }] : [];
  });
}

async function isShownBy<Value>(
  others: readonly Result<Value>[],
  quorum: number,
  snapshot: Snapshot,
  { getReader }: ContractRead<Value>,
): Promise<boolean> {
  try {
    return await readWithQuorum(
      others.map(({ endpoint }) => endpoint),
      quorum,
      {
        async query(endpoint) {
          // A denial must not count as a result, or fewer than a quorum could veto.
          if (await getReader(endpoint).confirms(snapshot)) return true;
          throw unreachable(`${endpoint.name} shows another state at that block`);
        },
        toKey: String,
      },
    );
  } catch (error) {
    if (error instanceof ChainError) return false;
    throw error;
  }
}
