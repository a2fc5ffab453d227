/**
 * `--detach`: runs `start` again as a background process. The foreground process prints the background process's
 * messages until the cluster serves.
 */
import { type ChildProcess, fork } from "node:child_process";
import { appendFileSync } from "node:fs";
import { fileURLToPath } from "node:url";
import type { Layout } from "../../clusterAccess/layout.ts";
import type { Result } from "../../lib/command.ts";
import { compileCacheEnvironment } from "../../lib/compileCache.ts";
import { StartError } from "../../lib/failure.ts";

const program = fileURLToPath(new URL("../../main.ts", import.meta.url));

/** The command's output once a cluster serves. */
export type ServingOutput = Pick<Result, "document" | "text">;

/** A message from the background process to the foreground process. */
type BackgroundMessage =
  | { readonly kind: "line"; readonly text: string }
  | { readonly kind: "serving"; readonly serving: ServingOutput }
  | { readonly kind: "failed"; readonly reason: string };

/**
 * Runs `start` again in the background. Resolves once the cluster serves.
 *
 * @throws StartError with the reason why the cluster does not serve
 */
export function startInBackground(
  args: readonly string[],
  print: (line: string) => void,
): Promise<ServingOutput> {
  const child = fork(program, ["start", ...args, "--in-background"], {
    detached: true,
    env: { ...process.env, ...compileCacheEnvironment },
    stdio: "ignore",
  });
  return new Promise<ServingOutput>((resolve, reject) => {
    child.on("message", (message: BackgroundMessage) => {
      if (message.kind === "line") print(message.text);
      else if (message.kind === "serving") resolve(message.serving);
      else reject(new StartError(message.reason));
    });
    child.once("exit", () => reject(new StartError("the background process has exited")));
  }).finally(() => detach(child));
}

/** The background process's connection to the foreground process. */
export type Foreground = {
  log(line: string): void;
  /** Lets the foreground process exit. Resolves once the message has been sent, or sending has failed. */
  release(serving: ServingOutput): Promise<void>;
  /** Reports that the cluster failed to start, or that it failed later. */
  fail(reason: string): Promise<void>;
  /** Aborted if the foreground process exits before `release` is called. */
  readonly disconnected: AbortSignal;
};

/** Output goes to the foreground process while that is connected, and to a log file afterwards. */
export function connectToForeground(layout: Layout): Foreground {
  const disconnection = new AbortController();
  let released = false;
  process.once("disconnect", () => {
    if (!released) disconnection.abort();
  });
  return {
    log(line) {
      if (process.connected) void sendToForeground({ kind: "line", text: line });
      else appendToLog(layout, line);
    },
    release(serving) {
      released = true;
      return sendToForeground({ kind: "serving", serving });
    },
    async fail(reason) {
      if (released) appendToLog(layout, `error: ${reason}`);
      released = true;
      await sendToForeground({ kind: "failed", reason });
    },
    disconnected: disconnection.signal,
  };
}

/** If the foreground process has exited, the message is dropped. */
function sendToForeground(message: BackgroundMessage): Promise<void> {
  return new Promise((resolve) => {
    if (process.send === undefined || !process.connected) resolve();
    else process.send(message, undefined, undefined, () => resolve());
  });
}

function appendToLog(layout: Layout, line: string): void {
  try {
    appendFileSync(layout.log("starter"), `${new Date().toISOString()} ${line}\n`);
  } catch {
    // Even without its log, the supervisor has to keep managing its processes.
  }
}

function detach(child: ChildProcess): void {
  if (child.connected) child.disconnect();
  child.unref();
}
