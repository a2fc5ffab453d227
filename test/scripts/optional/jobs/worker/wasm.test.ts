import { execFileSync, spawn } from "node:child_process";
import { randomUUID } from "node:crypto";
import { once } from "node:events";
import { existsSync } from "node:fs";
import { chown, mkdir, readdir, readFile, writeFile } from "node:fs/promises";
import { join } from "node:path";
import { expect, test } from "vitest";
import { description } from "../../../../../node/src/optional/jobs/schema.ts";
import {
  openFolders,
  removeLeftFolders,
} from "../../../../../scripts/optional/jobs/worker/folders.ts";
import { createWasmProgram } from "../../../../../scripts/optional/jobs/worker/wasm.ts";
import { temporaryFolder } from "../../../../support/folders.ts";
import { printsVariables } from "../../../../support/printsVariables.ts";

const words = await readFile("scripts/commands/demo/words.wasm");
const { signal } = new AbortController();

/** Compiled with `wat2wasm` from the text above each. */
const modules = {
  // (import "wasi_snapshot_preview1" "path_symlink" (func $link (param i32 i32 i32 i32 i32) (result i32)))
  // (memory (export "memory") 1) (data (i32.const 0) ".s")
  // (func (export "_start")
  //   (drop (call $link (i32.const 0) (i32.const 1) (i32.const 4) (i32.const 1) (i32.const 1))))
  links:
    "AGFzbQEAAAABDQJgBX9/f39/AX9gAAACJwEWd2FzaV9zbmFwc2hvdF9wcmV2aWV3MQxwYXRoX3N5bWxpbmsAAAMCAQEFAwEAAQcTAgZtZW1vcnkCAAZfc3RhcnQAAQoRAQ8AQQBBAUEEQQFBARAAGgsLCAEAQQALAi5z",
  // (memory (export "memory") 1) (func (export "_start") (loop (br 0)))
  loops: "AGFzbQEAAAABBAFgAAADAgEABQMBAAEHEwIGbWVtb3J5AgAGX3N0YXJ0AAAKCQEHAANADAALCw==",
  // (import "constructor" "constructor" (func $evaluate)) (export "_start" (func $evaluate))
  // (memory (export "memory") 1)
  evaluates:
    "AGFzbQEAAAABBAFgAAACGwELY29uc3RydWN0b3ILY29uc3RydWN0b3IAAAUDAQABBxMCBl9zdGFydAAABm1lbW9yeQIA",
  // (import "wasi_snapshot_preview1" "path_create_directory" (func $mkdir (param i32 i32 i32) (result i32)))
  // (import "wasi_snapshot_preview1" "path_open"
  //   (func $open (param i32 i32 i32 i32 i32 i64 i64 i32 i32) (result i32)))
  // (memory (export "memory") 1) (data (i32.const 0) "d/f")
  // (func (export "_start")
  //   (drop (call $mkdir (i32.const 4) (i32.const 0) (i32.const 1)))
  //   (drop (call $open (i32.const 4) (i32.const 0) (i32.const 0) (i32.const 3) (i32.const 1)
  //     (i64.const 0) (i64.const 0) (i32.const 0) (i32.const 8))))
  makesFolder:
    "AGFzbQEAAAABGANgA39/fwF/YAl/f39/f35+f38Bf2AAAAJTAhZ3YXNpX3NuYXBzaG90X3ByZXZpZXcxFXBhdGhfY3JlYXRlX2RpcmVjdG9yeQAAFndhc2lfc25hcHNob3RfcHJldmlldzEJcGF0aF9vcGVuAAEDAgECBQMBAAEHEwIGbWVtb3J5AgAGX3N0YXJ0AAIKIgEgAEEEQQBBARAAGkEEQQBBAEEDQQFCAEIAQQBBCBABGgsLCQEAQQALA2QvZg==",
  printsVariables,
};

type ModuleOptions = {
  readonly module?: Uint8Array;
  readonly env?: Readonly<Record<string, string>>;
};

async function startModule(
  command: readonly string[],
  { module = words, env = {} }: ModuleOptions = {},
) {
  const folder = temporaryFolder();
  const output = join(folder, "output");
  for (const each of [join(folder, "inputs"), output]) await mkdir(each);
  await writeFile(join(folder, "inputs", "text"), "one two  three\nfour");
  await writeFile(join(folder, "secret"), "of this machine");
  const requirements = { cpu: 1, memoryMb: 64 };
  const fields = { kind: "wasm", module: "a".repeat(32), command, requirements, deadline: 1 };
  const program = createWasmProgram({
    fetch: async () => module,
    upload: () => expect.unreachable("nothing is kept"),
  });
  const task = { name: "job", description: description.parse(fields), env, folder, output };
  return { output, running: await program.start(task, signal) };
}

const startTestModule = (name: keyof typeof modules, env = {}) =>
  startModule([], { module: Buffer.from(modules[name], "base64"), env });

test("a module reads its inputs, and writes its result", async () => {
  const { output, running } = await startModule(["text"]);
  expect(await running.ended).toEqual({ exitCode: 0, output: "4" });
  expect(await readFile(join(output, "words"), "utf8")).toBe("4");
});

test("files that a module writes into folders are part of its result", async () => {
  const { output, running } = await startTestModule("makesFolder");
  expect(await running.ended).toEqual({ exitCode: 0, output: "" });
  expect(await readdir(output, { recursive: true })).toEqual(["d", "d/f"]);
});

test("a module cannot read other files on this machine", async () => {
  const { running } = await startModule(["../secret"]);
  expect((await running.ended).exitCode).toBeGreaterThan(0);
});

test("a module cannot create links", async () => {
  const { output, running } = await startTestModule("links");
  expect(await running.ended).toEqual({ exitCode: 0, output: "" });
  expect(await readdir(output)).toEqual([]);
});

test("a module can import only WASI functions", async () => {
  const { exitCode, output } = await (await startTestModule("evaluates")).running.ended;
  expect([exitCode, output]).toEqual([1, expect.stringContaining('Import #0 "constructor"')]);
});

test("a module's variables do not affect the process that runs it", async () => {
  const env = { NODE_OPTIONS: "--nonsense", two: "lines\nof it" };
  const { running } = await startTestModule("printsVariables", env);
  const output = "NODE_OPTIONS=--nonsense\0two=lines\nof it\0";
  expect(await running.ended).toEqual({ exitCode: 0, output });
});

test("a stopped module ends without an exit code", async () => {
  const { running } = await startModule(["text"]);
  await running.stop();
  expect((await running.ended).exitCode).toBeNull();
});

test("an endless module stops once its worker is killed", async () => {
  const folder = temporaryFolder();
  await mkdir(join(folder, "inputs"));
  const fields = { kind: "wasm", module: "a".repeat(32), requirements: { cpu: 1, memoryMb: 64 } };
  const task = {
    description: description.parse({ ...fields, deadline: 1 }),
    env: {},
    folder,
    output: folder,
  };
  const main = `
    import { createWasmProgram } from "./scripts/optional/jobs/worker/wasm.ts";
    const module = Buffer.from("${modules.loops}", "base64");
    await createWasmProgram({ fetch: async () => module }).start(${JSON.stringify(task)});
    console.log("begun");`;
  const worker = spawn(process.execPath, ["--input-type=module", "--eval", main]);
  await once(worker.stdout, "data");
  const pid = Number(execFileSync("pgrep", ["-P", `${worker.pid}`]));
  const isAlive = () => {
    try {
      return process.kill(pid, 0);
    } catch {
      return false;
    }
  };
  expect(isAlive()).toBe(true);
  worker.kill("SIGKILL");
  await expect.poll(isAlive).toBe(false);
});

test("a module that is paused when its worker is killed is stopped by the next run", async () => {
  const owner = `test-${randomUUID()}`;
  const { remove, ...folders } = await openFolders(owner);
  const fields = { kind: "wasm", module: "a".repeat(32), requirements: { cpu: 1, memoryMb: 64 } };
  const task = { name: "job", description: description.parse({ ...fields, deadline: 1 }), env: {} };
  const program = createWasmProgram({
    fetch: async () => Buffer.from(modules.loops, "base64"),
    upload: () => expect.unreachable("nothing is kept"),
  });
  const running = await program.start({ ...task, ...folders }, signal);
  await running.pause(true);
  await removeLeftFolders(owner);
  expect(await running.ended).toMatchObject({ exitCode: null });
  await remove();
});

test.runIf(process.getuid?.() === 0)("another user's folders are not removed", async () => {
  const owner = `test-${randomUUID()}`;
  const { folder, remove } = await openFolders(owner);
  await chown(folder, 65_534, 65_534);
  await removeLeftFolders(owner);
  expect(existsSync(folder)).toBe(true);
  await remove();
});
