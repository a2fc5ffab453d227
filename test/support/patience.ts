/**
 * The time limit for something that must happen. It only ends a test that hangs: what takes a moment on an idle machine
 * can take many seconds on a busy one. `expect.poll` has it by default; `vi.waitFor` has to be given it.
 */
export const patienceMs = 60_000;

/** For `expect.poll` and `vi.waitFor`, where the default of 50 ms between checks would slow many tests down. */
export const patience = { timeout: patienceMs, interval: 10 };
