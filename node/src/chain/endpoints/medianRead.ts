/** Quorum reads of numbers on which honest endpoints may differ, such as a balance or an estimate of gas. */
import type { z } from "zod";
import { isFinal } from "./failover.ts";
import { readWithQuorum } from "./quorumRead.ts";
import { type Endpoint, parseResult } from "./rpc.ts";

export type Sources = { readonly endpoints: readonly Endpoint[]; readonly quorum: number };

/**
 * Returns the number on which a quorum agrees, or else the median of at least a quorum's numbers. Of two in the middle,
 * it takes the higher.
 *
 * @throws ChainError chain.unreachable; RpcRefusal with the chain's own error, such as a revert
 */
export function readMedian(
  sources: Sources,
  method: string,
  params: readonly unknown[],
  schema: z.ZodString,
): Promise<bigint> {
  return findMedian(sources, async (endpoint) =>
    BigInt(parseResult(schema, await endpoint.call(method, params), method)),
  );
}

/** @see readMedian */
export async function findMedian(
  { endpoints, quorum }: Sources,
  fetchValue: (endpoint: Endpoint) => Promise<bigint>,
): Promise<bigint> {
  const values: bigint[] = [];
  let refusal: unknown;

  async function query(endpoint: Endpoint): Promise<bigint> {
    const value = await fetchValue(endpoint).catch((error: unknown) => {
      if (isFinal(error)) refusal = error;
      throw error;
    });
    values.push(value);
    return value;
  }

  return await readWithQuorum(endpoints, quorum, { query, toKey: String }).catch((error) => {
    const median = values.sort((a, b) => Number(a - b))[Math.floor(values.length / 2)];
    if (median === undefined || values.length < quorum) throw refusal ?? error;
    return median;
  });
}
