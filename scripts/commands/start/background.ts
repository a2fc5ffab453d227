/**
 * `--detach`: starts a second starter that stays in the background. The one in the terminal passes
 * on its messages until the cluster serves.
 */
import { type ChildProcess, fork } from "node:child_process";
import { appendFileSync } from "node:fs";
import { fileURLToPath } from "node:url";
import type { Result } from "../../lib/command.ts";
import { StartError } from "../../lib/failure.ts";
import type { Layout } from "../../target/layout.ts";

const program = fileURLToPath(new URL("../../main.ts", import.meta.url));

/** The result for programs and people, once a cluster serves. */
export type Serving = Pick<Result, "document" | "text">;

/** A message from the starter in the background to the one in the terminal. */
type Word =
  | { readonly kind: "line"; readonly text: string }
  | { readonly kind: "serving"; readonly serving: Serving }
  | { readonly kind: "failed"; readonly reason: string };

/**
 * Runs `start` again in the background. Resolves once the cluster serves.
 *
 * @throws StartError with the reason why it does not
 */
export function startInBackground(
  args: readonly string[],
  say: (line: string) => void,
): Promise<Serving> {
  const child = fork(program, ["start", ...args, "--in-background"], {
    detached: true,
    stdio: "ignore",
  });
  return new Promise<Serving>((resolve, reject) => {
    child.on("message", (word: Word) => {
      if (word.kind === "line") say(word.text);
      else if (word.kind === "serving") resolve(word.serving);
      else reject(new StartError(word.reason));
    });
    child.once("exit", () => reject(new StartError("the starter in the background has ended")));
  }).finally(() => detach(child));
}

/** The background starter's side of the connection. */
export type Foreground = {
  say(line: string): void;
  /** Ends the wait of the terminal's starter. Resolves once it has been told, if it can be. */
  release(serving: Serving): Promise<void>;
  /** Reports that the cluster does not serve, or has failed since. */
  fail(reason: string): Promise<void>;
  /** Aborted if the terminal's starter ends before its release. */
  readonly deserted: AbortSignal;
};

/** Lines go to the terminal as long as it listens, and to a log from then on. */
export function foregroundOf(layout: Layout): Foreground {
  const desertion = new AbortController();
  let released = false;
  process.once("disconnect", () => {
    if (!released) desertion.abort();
  });
  return {
    say(line) {
      if (process.connected) void tell({ kind: "line", text: line });
      else log(layout, line);
    },
    release(serving) {
      released = true;
      return tell({ kind: "serving", serving });
    },
    async fail(reason) {
      if (released) log(layout, `error: ${reason}`);
      released = true;
      await tell({ kind: "failed", reason });
    },
    deserted: desertion.signal,
  };
}

/** The other side may be gone by now. Then nobody needs the message. */
function tell(word: Word): Promise<void> {
  return new Promise((resolve) => {
    if (process.send === undefined || !process.connected) resolve();
    else process.send(word, undefined, undefined, () => resolve());
  });
}

function log(layout: Layout, line: string): void {
  try {
    appendFileSync(layout.log("starter"), `${new Date().toISOString()} ${line}\n`);
  } catch {
    // Even without its log, the starter has to look after its processes.
  }
}

function detach(child: ChildProcess): void {
  if (child.connected) child.disconnect();
  child.unref();
}
