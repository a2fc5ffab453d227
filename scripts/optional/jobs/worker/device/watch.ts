/** Watches a machine that its owner also uses, and runs, suspends or releases its jobs. */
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
  readonly log: (message: string) => void;
  readonly attempts: () => Iterable<Pick<Attempt, "suspend" | "release" | "cpu">>;
  readonly onChange: () => void;
};

const pollIntervalMs = 5_000;

export function watchDevice({ policy, log, attempts, onChange }: WatchDeviceOptions): Device {
  const read = createReadings();
  let state = initialState(performance.now());
  let hasPolled = false;

  async function poll(): Promise<void> {
    const readings = await read([...attempts()].reduce((sum, attempt) => sum + attempt.cpu(), 0));
    if (!hasPolled) logMissingReadings(readings, log);
    const [previousState, nowMs] = [state, performance.now()];
    state = nextState(previousState, readings, policy, { nowMs, hour: new Date().getHours() });
    const action = chooseJobAction(state, nowMs);
    for (const attempt of attempts()) {
      if (action === "release") attempt.release();
      else attempt.suspend(action === "suspend");
    }
    if (hasPolled && state.isFree === previousState.isFree) return;
    hasPolled = true;
    log(state.isFree ? "this machine is free for jobs" : `jobs are paused: ${state.reason}`);
    onChange();
  }

  const timer = setInterval(poll, pollIntervalMs);
  return { isFree: () => state.isFree, end: () => clearInterval(timer) };
}

function logMissingReadings(
  { busy, isOnMains, celsius }: Readings,
  log: WatchDeviceOptions["log"],
): void {
  const readingsByName = { "the processors' load": busy, power: isOnMains, temperature: celsius };
  const missing = Object.entries(readingsByName).flatMap(([name, reading]) =>
    reading === null ? [name] : [],
  );
  if (missing.length > 0)
    log(`cannot be read on this machine, and assumed to be fine: ${missing.join(", ")}`);
}
