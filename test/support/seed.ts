/**
 * The seed of all tests with random inputs. `FUZZ_SEED` repeats a run; without it unit tests have a fixed seed, and the
 * others a new one in each run. `.ci/run` sets it to 1, and `.ci/run --all` draws a new one.
 */
import * as fc from "fast-check";

export const seed = readWholeNumber("FUZZ_SEED", Math.floor(Math.random() * 2 ** 31));
fc.configureGlobal({ seed });

export function readWholeNumber(name: string, fallback: number): number {
  const text = process.env[name];
  if (text === undefined || text === "") return fallback;
  const value = Number(text);
  if (Number.isSafeInteger(value) && value >= 1) return value;
  throw new Error(`${name}: expected a whole number from 1, got ${JSON.stringify(text)}`);
}
