/** The number of runs. `FUZZ_RUNS` multiplies the usual number; 1 by default. */
import { readWholeNumber, seed } from "../../support/seed.ts";

const factor = readWholeNumber("FUZZ_RUNS", 1);

process.stdout.write(`fuzzing from seed ${seed}, ${factor} times the usual runs\n`);

/** @param usual number of runs if `FUZZ_RUNS` is 1 */
export function runs(usual: number): { readonly numRuns: number; readonly seed: number } {
  return { numRuns: usual * factor, seed };
}
