/**
 * Runs one WebAssembly module by WASI preview 1, in a process of its own: `wasmMain.js FOLDER OUTPUT PARENT_PID`.
 *
 * The module's files are in memory: none of its calls reaches the file system. The files that it leaves in /output are
 * written to disk once it has ended.
 */
import { mkdir, readdir, readFile, stat, writeFile } from "node:fs/promises";
import { dirname, join } from "node:path";
import { Worker } from "node:worker_threads";
import {
  ConsoleStdout,
  Directory,
  File,
  OpenFile,
  PreopenDirectory,
  WASI,
} from "@bjorn3/browser_wasi_shim";

/** @import { Inode } from "@bjorn3/browser_wasi_shim" */

const [folder = "", outputFolder = "", parentPid = ""] = process.argv.slice(2);
// Exit if the parent worker dies, because nothing else enforces this process's limits. The module blocks this thread,
// so a second thread checks.
const watchdogCode = `process.ppid === ${Number(parentPid)} || process.kill(process.pid, "SIGKILL")`;
new Worker(`setInterval(() => ${watchdogCode}, 1_000)`, { eval: true }).unref();
const { args, env, outputMax } = JSON.parse(await readFile(join(folder, "task.json"), "utf8"));
/** Loaded files by inode, so that a file with two names is in memory only once. */
const loaded = new Map();
const inputs = await loadDirectory(join(folder, "inputs"));

/**
 * @param {string} path
 * @returns {Promise<Map<string, Inode>>}
 */
async function loadDirectory(path) {
  const children = new Map();
  for (const name of await readdir(path)) children.set(name, await loadEntry(join(path, name)));
  return children;
}

/** @param {string} path */
async function loadEntry(path) {
  const stats = await stat(path, { bigint: true });
  if (stats.isDirectory()) return new Directory(await loadDirectory(path));
  if (!loaded.has(stats.ino))
    loaded.set(stats.ino, new File(await readFile(path), { readonly: true }));
  return loaded.get(stats.ino);
}

/** @type {Map<string, Inode>} */
const output = new Map();
const files = [
  new OpenFile(new File([])),
  new ConsoleStdout((bytes) => process.stdout.write(bytes)),
  new ConsoleStdout((bytes) => process.stderr.write(bytes)),
  new PreopenDirectory("/inputs", inputs),
  new PreopenDirectory("/output", output),
];
const wasi = new WASI(["module", ...args], env, files, { debug: false });
// No prototypes: a module could import inherited functions, such as `constructor.constructor`, which evaluates text.
const imports = Object.assign(Object.create(null), {
  wasi_snapshot_preview1: { __proto__: null, ...wasi.wasiImport },
});
const module = await WebAssembly.compile(await readFile(join(folder, "module.wasm")));
const instance = await WebAssembly.instantiate(module, imports);
process.exitCode = wasi.start(
  /** @type {Parameters<WASI["start"]>[0]} */ (/** @type {unknown} */ (instance)),
);

// Checked before any file is written: a module can give one file a million names.
const entries = [...output];
// The list grows during the loop. A module can link a folder into itself, so the loop has a bound.
for (const [path, entry] of entries) {
  if (!(entry instanceof Directory)) continue;
  for (const [name, child] of entry.contents) entries.push([join(path, name), child]);
  if (entries.length > outputMax.entries) {
    throw new Error(`/output has too many entries: expected at most ${outputMax.entries}`);
  }
}
const results = entries.flatMap(([path, entry]) =>
  entry instanceof File ? [{ path, data: entry.data }] : [],
);
const byteCount = results.reduce((sum, { data }) => sum + data.length, 0);
if (results.length > outputMax.files || byteCount > outputMax.bytes) {
  const limit = `${outputMax.files} files and ${outputMax.bytes} bytes`;
  throw new Error(
    `/output has ${results.length} files, ${byteCount} bytes: expected at most ${limit}`,
  );
}
const resultFolders = new Set();
for (const { path } of results) {
  for (
    let parent = dirname(path);
    parent !== "." && !resultFolders.has(parent);
    parent = dirname(parent)
  )
    resultFolders.add(parent);
}
// A folder's path is shorter than the paths below it, so sorting by length creates each folder before its children.
for (const path of [...resultFolders].sort((a, b) => a.length - b.length))
  await mkdir(join(outputFolder, path));
for (const { path, data } of results) await writeFile(join(outputFolder, path), data);
