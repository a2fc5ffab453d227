/**
 * Runs one command in the test's process, as if it had its own: with its output, a clock that skips pauses, and a kill.
 *
 * A function cannot be killed. So at the kill the folder is copied, and from then on the command's requests and pauses
 * fail. Once it has ended, the copy is put back, which undoes whatever its error handlers have written.
 */
import { existsSync, mkdirSync, readdirSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { syncBuiltinESMExports } from "node:module";
import { join } from "node:path";
import timers from "node:timers/promises";
import { vi } from "vitest";

/**
 * A change is a transaction, a request that may create or restart a CVM, or a write to the members. Both kinds count from 1.
 * `reads` moves a kill that far past its change, but not past the next one. Change 0 is the start of the run.
 * With `text`, the run is killed once it has printed that.
 */
export type Kill =
  | { readonly change: number; readonly when: "before" | "after" }
  | { readonly change: number; readonly reads: number }
  | { readonly change?: never; readonly text: string };

export type RunResult = {
  /** null if it was killed. */
  readonly code: number | null;
  readonly stdout: string;
  readonly stderr: string;
  /** Both streams, as a terminal shows them. */
  readonly text: string;
  /** How long its pauses would have taken. */
  readonly waitedMs: number;
  readonly changeCount: number;
};

/** Strikes once, when a run has printed `text` and has then paused for `afterMs`. */
export type Mishap = {
  readonly text: string;
  readonly afterMs: number;
  /** The run's next pause waits for the result. */
  readonly strike: () => unknown;
};

export type CommandProcess = ReturnType<typeof createProcess>;
export type FolderCopy = ReadonlyMap<string, Buffer>;

type ProcessOptions = {
  readonly dir: string;
  readonly kill?: Kill | undefined;
  /** What `Date.now()` returns at the start. */
  readonly startMs: number;
  readonly onPause: () => Promise<unknown>;
  /** Those that have struck are taken out. */
  readonly mishaps: Set<Mishap>;
};

/** Each pause counts as this many times its length, so that a long wait needs fewer polls. */
const pauseFactor = 4;

export function createProcess({ dir, kill, startMs, onPause, mishaps }: ProcessOptions) {
  const result = { stdout: "", stderr: "", text: "", waitedMs: 0, changeCount: 0 };
  let readCount = 0;
  let folderAtKill: FolderCopy | null = null;
  let pauses: Promise<unknown> = Promise.resolve();
  const dueMs = new Map<Mishap, number>();

  function strikeMishaps(): void {
    for (const mishap of mishaps) {
      if (!result.text.includes(mishap.text)) continue;
      const atMs = dueMs.get(mishap) ?? result.waitedMs + mishap.afterMs;
      dueMs.set(mishap, atMs);
      if (result.waitedMs < atMs) continue;
      mishaps.delete(mishap);
      pauses = Promise.all([pauses, mishap.strike()]);
    }
  }

  function die(moment: string): void {
    folderAtKill = copyFolder(dir);
    result.text += `[killed ${moment}]\n`;
  }

  function dieIf(isDue: boolean, moment: string): void {
    if (isDue && folderAtKill === null) die(moment);
    if (folderAtKill !== null) throw new Error("the process was killed");
  }

  async function pause(ms = 0): Promise<never> {
    dieIf(false, "");
    result.waitedMs += ms * pauseFactor;
    strikeMishaps();
    pauses = pauses.then(onPause);
    await pauses;
    return (await timers.setImmediate()) as never;
  }

  function capture(stream: "stdout" | "stderr") {
    return vi.spyOn(process[stream], "write").mockImplementation((text) => {
      if (folderAtKill !== null) return true;
      result[stream] += text;
      result.text += text;
      strikeMishaps();
      if (kill !== undefined && "text" in kill && `${text}`.includes(kill.text)) die("here");
      return true;
    });
  }

  return {
    async read<Value>(what: string, send: () => Promise<Value>): Promise<Value> {
      readCount += 1;
      dieIf(
        kill?.change === result.changeCount && "reads" in kill && kill.reads === readCount,
        `at ${what}`,
      );
      return await send();
    },
    async change<Value>(what: string, send: () => Promise<Value>): Promise<Value> {
      dieIf(kill?.change === result.changeCount, `before ${what}`);
      result.changeCount += 1;
      readCount = 0;
      const when = kill?.change === result.changeCount && "when" in kill ? kill.when : null;
      dieIf(when === "before", `before ${what}`);
      const response = await send();
      dieIf(when === "after", `after ${what}`);
      return response;
    },
    async run(main: () => Promise<number>): Promise<RunResult> {
      // The clocks stand still between pauses, so that a busy machine gives the same run. Neither goes back between runs.
      const spies = [
        capture("stdout"),
        capture("stderr"),
        vi.spyOn(timers, "setTimeout").mockImplementation(pause),
        vi.spyOn(performance, "now").mockImplementation(() => startMs + result.waitedMs),
        vi.spyOn(Date, "now").mockImplementation(() => Math.round(startMs + result.waitedMs)),
      ];
      syncBuiltinESMExports();
      const code = await main().finally(() => {
        for (const spy of spies) spy.mockRestore();
        syncBuiltinESMExports();
      });
      // An error of the model must not pass for one of the command.
      await pauses;
      if (folderAtKill === null) return { ...result, code };
      restoreFolder(dir, folderAtKill);
      return { ...result, code: null };
    },
  };
}

export function copyFolder(dir: string): FolderCopy {
  const names = existsSync(dir) ? readdirSync(dir) : [];
  const complete = names.filter((name) => !name.endsWith(".partial"));
  return new Map(complete.map((name) => [name, readFileSync(join(dir, name))]));
}

export function restoreFolder(dir: string, copy: FolderCopy): void {
  rmSync(dir, { recursive: true, force: true });
  if (copy.size > 0) mkdirSync(dir);
  for (const [name, content] of copy) writeFileSync(join(dir, name), content, { mode: 0o600 });
}
