/**
 * Runs one module under WASI preview 1, in a Web Worker. The module can access only in-memory files, and has no
 * network.
 */
import {
  ConsoleStdout,
  Directory,
  File,
  OpenFile,
  PreopenDirectory,
  WASI,
} from "/@bjorn3/browser_wasi_shim/index.js";

const [textLengthMax, entriesMax] = [16_384, 1_024];

self.onmessage = ({ data }) =>
  run(data).then(postMessage, (error) => postMessage({ exitCode: 1, output: String(error) }));

/** @param inputs pairs of a path and its bytes */
async function run({ module, args, inputs }) {
  let output = "";
  const decoder = new TextDecoder();
  const print = (bytes) => {
    output = (output + decoder.decode(bytes, { stream: true })).slice(-textLengthMax);
  };
  const written = new Map();
  const files = [
    new OpenFile(new File([])),
    new ConsoleStdout(print),
    new ConsoleStdout(print),
    new PreopenDirectory("/inputs", buildTree(inputs)),
    new PreopenDirectory("/output", written),
  ];
  const wasi = new WASI(["module", ...args], [], files, { debug: false });
  // The objects have no prototype. Otherwise a module could import inherited functions, such as
  // `constructor.constructor`, which evaluates code.
  const imports = {
    __proto__: null,
    wasi_snapshot_preview1: { __proto__: null, ...wasi.wasiImport },
  };
  const { instance } = await WebAssembly.instantiate(module, imports);
  const exitCode = wasi.start(instance);
  return { exitCode, output, files: listFiles(written) };
}

function buildTree(inputs) {
  const root = new Map();
  for (const [path, bytes] of inputs) {
    const names = path.split("/");
    let folder = root;
    for (const name of names.slice(0, -1)) {
      if (!folder.has(name)) folder.set(name, new Directory(new Map()));
      folder = folder.get(name).contents;
    }
    folder.set(names.at(-1), new File(bytes, { readonly: true }));
  }
  return root;
}

/** @returns pairs of a path and its bytes, sorted by path */
function listFiles(folder) {
  const entries = [...folder];
  // The list grows during the loop. A module can link a folder into itself, so the loop has a bound.
  for (const [path, entry] of entries) {
    for (const [name, child] of entry.contents ?? []) entries.push([`${path}/${name}`, child]);
    if (entries.length > entriesMax) throw new Error(`/output has more than ${entriesMax} entries`);
  }
  const files = entries.filter(([, entry]) => entry instanceof File);
  return files.map(([path, { data }]) => [path, data]).sort(([a], [b]) => (a < b ? -1 : 1));
}
