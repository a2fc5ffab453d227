/** Puts a process on the clock of clock.ts, whose folder is in this module's URL. */
import { ChildProcess } from "node:child_process";
import { readFileSync } from "node:fs";
import { syncBuiltinESMExports } from "node:module";
import { basename, join } from "node:path";
import { isMainThread } from "node:worker_threads";
import { openCuts } from "./cuts.ts";
import { probeSidecar } from "./sidecarProbe.ts";
import { moveLongTimers } from "./timers.ts";

type SpawnOptions = { readonly file: string; readonly args: readonly string[] };

const folder = new URL(import.meta.url).searchParams.get("folder") ?? "";
const readRealMs = performance.now.bind(performance);
const rereadAfterMs = 2;
let last = { skippedMs: 0, readMs: Number.NEGATIVE_INFINITY };

/** With a timer instead, a busy process would handle messages from the future. */
function readSkippedMs(): number {
  const readMs = readRealMs();
  if (readMs - last.readMs >= rereadAfterMs)
    last = { skippedMs: Number(readFileSync(join(folder, "skippedMs"), "utf8")), readMs };
  return last.skippedMs;
}

function moveClocks(): void {
  const skippedAtStartMs = readSkippedMs();
  const readRealDateMs = Date.now;
  performance.now = () => readRealMs() + (readSkippedMs() - skippedAtStartMs);
  Date.now = () => readRealDateMs() + readSkippedMs();
  globalThis.Date = new Proxy(Date, {
    construct: (target, args, newTarget) =>
      Reflect.construct(target, args.length === 0 ? [Date.now()] : args, newTarget),
  });
}

/** NODE_OPTIONS would not reach them, because a rehearsal's processes inherit no variables. */
function preloadInChildren(): void {
  const spawn = Reflect.get(ChildProcess.prototype, "spawn");
  Object.assign(ChildProcess.prototype, {
    spawn(options: SpawnOptions): unknown {
      const added = basename(options.file) === "node" ? ["--import", import.meta.url] : [];
      return spawn.call(this, { ...options, args: options.args.toSpliced(1, 0, ...added) });
    },
  });
}

if (isMainThread) {
  moveClocks();
  moveLongTimers(openCuts(folder));
  preloadInChildren();
  if (process.argv.includes("--attest")) probeSidecar(folder, readSkippedMs);
  syncBuiltinESMExports();
}
