/**
 * `--detach`: starts a second starter process that stays in the background. The one in the terminal relays its messages
 * until the cluster serves.
 */
import { type ChildProcess, fork } from "node:child_process";
import { appendFileSync } from "node:fs";
import { fileURLToPath } from "node:url";
import type { Result } from "../../lib/command.ts";
import { StartError } from "../../lib/failure.ts";
import type { Layout } from "../../target/layout.ts";

const program = fileURLToPath(new URL("../../main.ts", import.meta.url));

/** The command's output once a cluster serves. */
export type ServingOutput = Pick<Result, "document" | "text">;

/** A message from the starter in the background to the one in the terminal. */
type BackgroundMessage =
  | { readonly kind: "line"; readonly text: string }
  | { readonly kind: "serving"; readonly serving: ServingOutput }
  | { readonly kind: "failed"; readonly reason: string };

/**
 * Runs `start` again in the background. Resolves once the cluster serves.
 *
 * @throws StartError with the reason why it does not
 */
export function startInBackground(
  args: readonly string[],
  say: (line: string) => void,
): Promise<ServingOutput> {
  const child = fork(program, ["start", ...args, "--in-background"], {
    detached: true,
    stdio: "ignore",
  });
  return new Promise<ServingOutput>((resolve, reject) => {
    child.on("message", (message: BackgroundMessage) => {
      if (message.kind === "line") say(message.text);
      else if (message.kind === "serving") resolve(message.serving);
      else reject(new StartError(message.reason));
    });
    child.once("exit", () => reject(new StartError("the starter in the background has ended")));
  }).finally(() => detach(child));
}

/** The background starter's side of the connection. */
export type Foreground = {
  say(line: string): void;
  /** Lets the terminal's starter exit. Resolves once the message is sent, or cannot be. */
  release(serving: ServingOutput): Promise<void>;
  /** Reports that the cluster does not serve, or has failed since. */
  fail(reason: string): Promise<void>;
  /** Aborted if the terminal's starter exits before it is released. */
  readonly disconnected: AbortSignal;
};

/** Lines go to the terminal as long as it listens, and to a log from then on. */
export function connectToForeground(layout: Layout): Foreground {
  const disconnection = new AbortController();
  let released = false;
  process.once("disconnect", () => {
    if (!released) disconnection.abort();
  });
  return {
    say(line) {
      if (process.connected) void sendToForeground({ kind: "line", text: line });
      else log(layout, line);
    },
    release(serving) {
      released = true;
      return sendToForeground({ kind: "serving", serving });
    },
    async fail(reason) {
      if (released) log(layout, `error: ${reason}`);
      released = true;
      await sendToForeground({ kind: "failed", reason });
    },
    disconnected: disconnection.signal,
  };
}

/** The other side may have exited. The message is then dropped. */
function sendToForeground(message: BackgroundMessage): Promise<void> {
  return new Promise((resolve) => {
    if (process.send === undefined || !process.connected) resolve();
    else process.send(message, undefined, undefined, () => resolve());
  });
}

function log(layout: Layout, line: string): void {
  try {
    appendFileSync(layout.log("starter"), `${new Date().toISOString()} ${line}\n`);
  } catch {
    // Even without its log, the starter has to supervise its processes.
  }
}

function detach(child: ChildProcess): void {
  if (child.connected) child.disconnect();
  child.unref();
}
