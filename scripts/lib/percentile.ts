/**
 * The nearest-rank percentile of `values`, which must be sorted in ascending order. `share` is between 0 and 1. Returns
 * NaN if there are no values.
 */
export function percentile(values: Float64Array | readonly number[], share: number): number {
  const rank = Math.max(1, Math.ceil(share * values.length));
  return values[rank - 1] ?? Number.NaN;
}
