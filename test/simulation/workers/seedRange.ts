/** The task of one worker, and its reports. */
import { type Profile, profiles } from "../profiles.ts";
import { type Outcome, simulate } from "../simulate.ts";

export type SeedRange = {
  readonly from: number;
  /** The step between this worker's seeds. Other workers take those between. */
  readonly every: number;
  /** The last seed. Null: continue until the worker is ended. */
  readonly to: number | null;
  readonly profile: Profile;
};

export type Run = { readonly seed: number } & Omit<Outcome, "trace">;

export function* runSeedRange({ from, every, to, profile }: SeedRange): Generator<Run> {
  const draw = profiles[profile];
  for (let seed = from; to === null || seed <= to; seed += every) {
    const { trace: _, ...outcome } = simulate(draw(seed));
    yield { seed, ...outcome };
  }
}
