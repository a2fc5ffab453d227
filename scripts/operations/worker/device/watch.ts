/** Watches a machine that somebody else needs, and runs, suspends or gives back its jobs. */
import type { Attempt } from "../attempt.ts";
import { after, beginning, fateOfJobs, type Policy, type Readings } from "./policy.ts";
import { createReadings } from "./readings.ts";

export type Device = {
  /** Whether the machine can take more jobs. */
  isFree(): boolean;
  end(): void;
};

export type Watching = {
  readonly policy: Policy;
  readonly say: (sentence: string) => void;
  readonly attempts: () => Iterable<Pick<Attempt, "suspend" | "giveBack" | "cpu">>;
  readonly onChange: () => void;
};

const lookMs = 5_000;

export function watchDevice({ policy, say, attempts, onChange }: Watching): Device {
  const read = createReadings();
  let state = beginning(performance.now());
  let hasLooked = false;

  async function look(): Promise<void> {
    const readings = await read([...attempts()].reduce((sum, each) => sum + each.cpu(), 0));
    if (!hasLooked) tellMissing(readings, say);
    const [before, nowMs] = [state, performance.now()];
    state = after(before, readings, policy, { nowMs, hour: new Date().getHours() });
    const fate = fateOfJobs(state, nowMs);
    for (const each of attempts()) {
      if (fate === "giveBack") each.giveBack();
      else each.suspend(fate === "suspend");
    }
    if (hasLooked && state.isFree === before.isFree) return;
    hasLooked = true;
    say(state.isFree ? "this machine is free for jobs" : `jobs wait: ${state.why}`);
    onChange();
  }

  const looking = setInterval(look, lookMs);
  return { isFree: () => state.isFree, end: () => clearInterval(looking) };
}

function tellMissing({ busy, isOnMains, celsius }: Readings, say: Watching["say"]): void {
  const all = { "the processors' load": busy, power: isOnMains, temperature: celsius };
  const missing = Object.entries(all).flatMap(([name, reading]) =>
    reading === null ? [name] : [],
  );
  if (missing.length > 0) say(`taken as fine, for it can't be read here: ${missing.join(", ")}`);
}
