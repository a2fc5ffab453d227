/** The terminals of a reader. Each block gets a new one, in a folder that stands in for the clone. */
import { spawn } from "node:child_process";
import { once } from "node:events";
import { appendFileSync, mkdirSync, writeFileSync } from "node:fs";
import { join, resolve } from "node:path";
import { compileCacheEnvironment } from "../../../scripts/lib/compileCache.ts";
import { shellWord } from "../../../scripts/lib/shellWord.ts";
import { program } from "../../support/commandLine.ts";

export type Terminal = {
  /** Resolves with the standard output. @throws Error with all output if a command fails */
  readonly ended: Promise<string>;
  /** @throws Error if the commands end before they print this */
  waitFor(pattern: RegExp): Promise<RegExpExecArray>;
  /** Both streams, up to now. */
  output(): string;
  pressCtrlC(): Promise<void>;
};

const { GUIDES_LOG: logFile } = process.env;

/** Makes `npx dstack-cluster` work in the folder. */
export function prepareClone(clone: string, nodeOptions: readonly string[] = []): void {
  const programs = join(clone, "node_modules/.bin");
  mkdirSync(programs, { recursive: true });
  writeFileSync(join(clone, "package.json"), "{}");
  const command = [process.execPath, ...nodeOptions, resolve(program)].map(shellWord).join(" ");
  writeFileSync(join(programs, "dstack-cluster"), `#!/bin/sh\nexec ${command} "$@"\n`, {
    mode: 0o755,
  });
}

/** The folder is also the reader's home. @param setup commands that run first, and that messages leave out */
export function openTerminal(clone: string, commands: string, setup = ""): Terminal {
  const inherited = Object.entries(process.env).filter(([name]) => !/^npm_/i.test(name));
  const env = {
    ...Object.fromEntries(inherited),
    // The clock is loaded before a command can turn the cache on.
    ...compileCacheEnvironment,
    HOME: clone,
    no_proxy: "127.0.0.1",
    npm_config_offline: "true",
    npm_config_update_notifier: "false",
  };
  const shell = spawn("bash", ["-euo", "pipefail", "-c", `${setup}\n${commands}`], {
    cwd: clone,
    env,
    stdio: ["ignore", "pipe", "pipe"],
    detached: true,
  });
  // As in a terminal, a signal goes to the whole process group. That includes the one which ends an interrupted test.
  shell.kill = (signal) => {
    const isRunning = shell.exitCode === null && shell.signalCode === null;
    return isRunning && shell.pid !== undefined && process.kill(-shell.pid, signal);
  };
  const log = createLog(shell.pid);
  log(`$ ${commands}`);
  shell.once("close", (code, signal) =>
    log(`ended with ${code ?? signal}: ${commands.split("\n")[0]}`),
  );
  let [stdout, output] = ["", ""];
  const streams = [shell.stdout, shell.stderr];
  shell.stdout.on("data", (chunk) => {
    stdout += chunk;
  });
  for (const stream of streams)
    stream.on("data", (chunk) => {
      output += chunk;
      log(`${chunk}`);
    });
  const closed = once(shell, "close");
  const describeEnd = () => new Error(`${commands}\nexited with ${shell.exitCode}:\n${output}`);
  const ended = closed.then(([code]) => (code === 0 ? stdout : Promise.reject(describeEnd())));
  // Nobody waits for the result of a command that runs until Ctrl-C.
  ended.catch(() => undefined);
  return {
    ended,
    output: () => output,
    waitFor: (pattern) =>
      new Promise((found, reject) => {
        function check(): void {
          const match = pattern.exec(output);
          if (match === null) return;
          for (const stream of streams) stream.off("data", check);
          found(match);
        }
        for (const stream of streams) stream.on("data", check);
        check();
        closed.then(() => reject(describeEnd()), reject);
      }),
    async pressCtrlC() {
      shell.kill("SIGINT");
      await closed;
    },
  };
}

/** Each entry has the time of day, the terminal, and the seconds since that was opened. */
function createLog(pid: number | undefined): (text: string) => void {
  const openedMs = performance.now();
  return (text) => {
    if (logFile === undefined) return;
    const seconds = ((performance.now() - openedMs) / 1_000).toFixed(1);
    const time = new Date().toISOString().slice(11, 21);
    appendFileSync(logFile, `${time} [${pid}] ${seconds} s ${text.trimEnd()}\n`);
  };
}
