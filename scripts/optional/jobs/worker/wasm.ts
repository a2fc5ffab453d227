/**
 * Runs jobs as WebAssembly modules with WASI, each in its own process.
 *
 * Safety assumes: V8 lets a module call only the functions that it is given. These functions reach only in-memory
 * files, and no network. Node.js's permission model restricts the surrounding process, and no job can change those
 * permissions.
 */
import { writeFileSync } from "node:fs";
import { readFile, writeFile } from "node:fs/promises";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { type JobProcess, spawnJobProcess } from "./child.ts";
import type { Content } from "./content.ts";
import { recordProcess } from "./folders.ts";
import { outputMax } from "./output.ts";
import type { Program, ProgramExit, RunningProgram, Task } from "./program.ts";

const mainScript = fileURLToPath(new URL("./wasmMain.js", import.meta.url));
const library = fileURLToPath(new URL("..", import.meta.resolve("@bjorn3/browser_wasi_shim")));
const watchMs = 200;
/** Memory that Node.js itself needs. */
const nodeOverheadMb = 128;

export function createWasmProgram(content: Content): Program {
  return {
    async start(task, signal) {
      const { module } = task.description;
      if (module === undefined) throw new Error("the job names no module");
      await writeFile(join(task.folder, "module.wasm"), await content.fetch(module, signal));
      return startModule(task);
    },
  };
}

function startModule({ description, env, folder, output, onOutput }: Task): RunningProgram {
  const { command, requirements } = description;
  const variables = Object.entries(env).map(([name, value]) => `${name}=${value}`);
  const taskSettings = { args: command, env: variables, outputMax };
  writeFileSync(join(folder, "task.json"), JSON.stringify(taskSettings), { mode: 0o600 });
  const readFlags = [folder, mainScript, library].map((path) => `--allow-fs-read=${path}`);
  const permissionFlags = [...readFlags, `--allow-fs-write=${output}`];
  const args = [
    "--permission",
    "--allow-worker",
    ...permissionFlags,
    "--no-warnings",
    mainScript,
    folder,
    output,
    `${process.pid}`,
  ];
  const child = spawnJobProcess(process.execPath, args, {}, onOutput);
  recordProcess({ folder }, child.pid);
  const mbMax = requirements.memoryMb + nodeOverheadMb;
  const watch = watchMemory(child, mbMax);
  return {
    ended: waitForExit(child, watch, mbMax),
    progress: child.progress,
    pause: async (isPaused) => child.signal(isPaused ? "SIGSTOP" : "SIGCONT"),
    async stop() {
      child.signal("SIGKILL");
      await child.ended;
    },
  };
}

type MemoryWatch = { readonly timer: NodeJS.Timeout; isOverLimit: boolean };

/** Polls the process's memory. Node.js can limit its heap, but a module's memory is outside the heap. */
function watchMemory(child: JobProcess, mbMax: number): MemoryWatch {
  const poll = async () => {
    const mb = await residentMb(child.pid).catch(() => 0);
    if (mb <= mbMax) return;
    watch.isOverLimit = true;
    child.signal("SIGKILL");
  };
  const watch: MemoryWatch = { timer: setInterval(poll, watchMs), isOverLimit: false };
  return watch;
}

async function waitForExit(
  child: JobProcess,
  watch: MemoryWatch,
  mbMax: number,
): Promise<ProgramExit> {
  const ended = await child.ended;
  clearInterval(watch.timer);
  if (!watch.isOverLimit) return ended;
  return { exitCode: 137, output: `${ended.output}\nit used more than ${mbMax} MB of memory` };
}

/** The resident memory of a process in MB, or 0 if the system does not report it as Linux does. */
async function residentMb(pid: number | undefined): Promise<number> {
  const status = await readFile(`/proc/${pid}/status`, "utf8");
  return Number(/^VmRSS:\s+(\d+) kB$/m.exec(status)?.[1] ?? 0) / 1_024;
}
