/** The task of one worker, and its reports. */
import { drawShortScenario } from "../liveness/shortScenario.ts";
import { drawScenario } from "../scenario.ts";
import { type Outcome, simulate } from "../simulate.ts";

export type SeedRange = {
  readonly from: number;
  /** The step between this worker's seeds. Other workers take those between. */
  readonly every: number;
  /** The last seed. Null: continue until the worker is ended. */
  readonly to: number | null;
  /** Whether the seeds stand for short runs that end with the liveness check. */
  readonly isShort: boolean;
};

export type Run = { readonly seed: number } & Omit<Outcome, "trace">;

export function* runSeedRange({ from, every, to, isShort }: SeedRange): Generator<Run> {
  const draw = isShort ? drawShortScenario : drawScenario;
  for (let seed = from; to === null || seed <= to; seed += every) {
    const { trace: _, ...outcome } = simulate(draw(seed));
    yield { seed, ...outcome };
  }
}
