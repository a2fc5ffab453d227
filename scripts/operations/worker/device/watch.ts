/** Watches a machine that somebody else needs, and runs, suspends or gives back its jobs. */
import type { Attempt } from "../attempt.ts";
import { chooseJobAction, initialState, nextState, type Policy, type Readings } from "./policy.ts";
import { createReadings } from "./readings.ts";

export type Device = {
  /** Whether the machine can take more jobs. */
  isFree(): boolean;
  end(): void;
};

export type WatchDeviceOptions = {
  readonly policy: Policy;
  readonly say: (message: string) => void;
  readonly attempts: () => Iterable<Pick<Attempt, "suspend" | "giveBack" | "cpu">>;
  readonly onChange: () => void;
};

const pollIntervalMs = 5_000;

export function watchDevice({ policy, say, attempts, onChange }: WatchDeviceOptions): Device {
  const read = createReadings();
  let state = initialState(performance.now());
  let hasPolled = false;

  async function poll(): Promise<void> {
    const readings = await read([...attempts()].reduce((sum, each) => sum + each.cpu(), 0));
    if (!hasPolled) logMissingReadings(readings, say);
    const [before, nowMs] = [state, performance.now()];
    state = nextState(before, readings, policy, { nowMs, hour: new Date().getHours() });
    const action = chooseJobAction(state, nowMs);
    for (const each of attempts()) {
      if (action === "giveBack") each.giveBack();
      else each.suspend(action === "suspend");
    }
    if (hasPolled && state.isFree === before.isFree) return;
    hasPolled = true;
    say(state.isFree ? "this machine is free for jobs" : `jobs wait: ${state.why}`);
    onChange();
  }

  const timer = setInterval(poll, pollIntervalMs);
  return { isFree: () => state.isFree, end: () => clearInterval(timer) };
}

function logMissingReadings(
  { busy, isOnMains, celsius }: Readings,
  say: WatchDeviceOptions["say"],
): void {
  const all = { "the processors' load": busy, power: isOnMains, temperature: celsius };
  const missing = Object.entries(all).flatMap(([name, reading]) =>
    reading === null ? [name] : [],
  );
  if (missing.length > 0)
    say(`cannot be read on this machine, and assumed to be fine: ${missing.join(", ")}`);
}
