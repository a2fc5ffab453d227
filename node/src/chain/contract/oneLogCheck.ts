/** Finds out whether the contract lets only one log anchor. A contract never changes, so one successful read is enough. */
import { readWithQuorum } from "../endpoints/quorumRead.ts";
import type { Endpoint } from "../endpoints/rpc.ts";
import { ChainError } from "../errors.ts";
import { anchorsOneLog } from "./version.ts";

const retryMs = 3_000;

/** @returns a function that resolves with null while no quorum of endpoints responds */
export function createOneLogCheck(
  endpoints: readonly Endpoint[],
  quorum: number,
  contract: string,
): () => Promise<boolean | null> {
  let result: Promise<boolean | null> = Promise.resolve(null);
  let nextReadMs = 0;

  async function read(): Promise<boolean | null> {
    nextReadMs = Number.POSITIVE_INFINITY;
    try {
      const query = (endpoint: Endpoint) => anchorsOneLog(endpoint, contract);
      return await readWithQuorum(endpoints, quorum, { query, toKey: String });
    } catch (error) {
      nextReadMs = performance.now() + retryMs;
      if (error instanceof ChainError) return null;
      throw error;
    }
  }

  return () => {
    if (performance.now() >= nextReadMs) result = read();
    return result;
  };
}
