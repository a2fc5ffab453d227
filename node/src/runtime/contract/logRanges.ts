/** Searches a span of blocks for logs, in ranges as large as the endpoint allows. Free plans allow only 5 to 10 blocks. */
import { ClusterError } from "../../errors.ts";
import { createRangeSize } from "../../lib/rangeSize.ts";

export type BlockRange = { readonly from: bigint; readonly to: bigint };

export type LogRanges = {
  /**
   * Calls `read` for one range after the other, newest first, and yields its results.
   *
   * @param read throws ChainError chain.tooLarge if the endpoint refuses the size of the range
   * @throws anything else that `read` throws; chain.tooLarge if even one block is refused
   */
  read<Result>(
    span: BlockRange,
    read: (from: bigint, to: bigint) => Promise<Result>,
  ): AsyncGenerator<BlockRange & { readonly result: Result }>;
};

const rangeBlocksMax = 100_000;

/** The result remembers the endpoint's limit, so keep it for as long as the endpoint. */
export function createLogRanges(): LogRanges {
  const size = createRangeSize(rangeBlocksMax);
  return {
    async *read(span, read) {
      for (let { to } = span; to >= span.from; ) {
        const blocks = Math.min(size.blocks(), Number(to - span.from) + 1);
        const from = to - BigInt(blocks - 1);
        try {
          const result = await read(from, to);
          size.recordAccepted(blocks);
          yield { from, to, result };
          to = from - 1n;
        } catch (error) {
          if (!isTooLarge(error) || blocks === 1) throw error;
          size.recordRefused(blocks);
        }
      }
    },
  };
}

export function isTooLarge(error: unknown): boolean {
  return error instanceof ClusterError && error.fault.code === "chain.tooLarge";
}
