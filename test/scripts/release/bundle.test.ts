/** The bundled node, as the npm package and the image have it. */
import { execFile, fork } from "node:child_process";
import { once } from "node:events";
import { globSync, readFileSync } from "node:fs";
import { cp, symlink, writeFile } from "node:fs/promises";
import { basename, join } from "node:path";
import { pathToFileURL } from "node:url";
import { promisify } from "node:util";
import { beforeAll, expect, onTestFinished, test } from "vitest";
import { withSourceLines } from "../../../node/src/telemetry/sourceLines.ts";
import { sharedFolder, temporaryFolder } from "../../support/folders.ts";

const execute = promisify(execFile);
const root = join(import.meta.dirname, "../../..");
const folder = sharedFolder();
const [first, second] = [join(folder, "first"), join(folder, "second/and/deeper")];
const [node, verifier] = ["node/src/runNode.js", "node/src/tee/quote/quoteSignaturesMain.js"];
const read = (build: string, file: string) => readFileSync(join(build, file), "utf8");

/** The rarely used packages that only an optional system loads. */
const packagesBySystem: Readonly<Record<string, readonly string[]>> = {
  content: ["ipfs-unixfs-importer", "ipfs-unixfs-importer/layout"],
  mirror: ["pg"],
};

beforeAll(async () => {
  const run = (program: string, ...args: readonly string[]) =>
    execute(process.execPath, [`scripts/release/${program}`, ...args], { cwd: root });
  await run("strip.ts", first, "node/src/main.ts");
  await cp(join(root, "package.json"), join(first, "package.json"));
  await cp(first, second, { recursive: true });
  for (const build of [first, second]) {
    await symlink(join(root, "node_modules"), join(build, "node_modules"));
    await run("bundle.ts", build);
  }
}, 300_000);

/** Starts the bundled node with a service that makes the start fail. @returns its standard error */
async function failToStart(service: string): Promise<string> {
  const file = join(first, "service.js");
  await writeFile(file, service);
  const env = {
    SERVICES: file,
    RPC_URLS: "http://127.0.0.1:1",
    PCCS_URL: "http://127.0.0.1:1",
    CONTRACT_ADDRESS: `0x${"11".repeat(20)}`,
    ENDPOINT: "http://127.0.0.1:2",
    PEER_ENDPOINT: "127.0.0.1:3",
    DATA_DIR: temporaryFolder(),
    NODE_DISABLE_COMPILE_CACHE: "1",
  };
  const { stderr } = await execute(process.execPath, ["node/src/main.js"], {
    cwd: first,
    env,
  }).catch((error: { readonly stderr: string }) => error);
  return stderr;
}

test.each([node, verifier])(
  "%s has the same bytes in any folder, and no absolute path",
  (bundle) => {
    for (const file of [bundle, `${bundle}.map`, `${bundle}.LICENSE.txt`]) {
      const text = read(first, file);
      expect(text === read(second, file), file).toBe(true);
      expect(text.includes(root), file).toBe(false);
    }
  },
);

test("the node's bundle loads only the modules that it shares with services, and rarely used packages", () => {
  const code = read(first, node);
  const listMatches = (pattern: RegExp) => [...code.matchAll(pattern)].map(([, name]) => name);
  expect(listMatches(/^import .* from "(\..+)";$/gm).toSorted()).toEqual([
    "./framework/refusal.js",
    "./framework/tables.js",
  ]);
  expect([...new Set(listMatches(/\bimport\("(.+?)"\)/g))].toSorted()).toEqual([
    "age-encryption",
    "crypto",
    "hpke",
    ...globSync("node/src/optional/*", { cwd: first })
      .toSorted()
      .flatMap((path) => packagesBySystem[basename(path)] ?? []),
  ]);
  expect(read(first, `${node}.LICENSE.txt`)).toMatch(/^zod \S+ \(MIT\)\n\nMIT License/m);
});

test("the stack trace of a crash names the source's file and line", async () => {
  const stderr = await failToStart(
    `export const broken = { calls: [], fields: {}, effects: [], get name() { throw new Error("crash"); } };`,
  );
  const [, line] = /at .*\/node\/src\/startup\/services\.ts:(\d+):/.exec(stderr) ?? [];
  const source = read(root, "node/src/startup/services.ts").split("\n");
  expect(source[Number(line) - 1], stderr).toContain("findDisagreements(service");
});

test("a source map that is newer than the running bundle is not used", () => {
  const url = pathToFileURL(join(first, node)).href;
  const stack = `at f (${url}:20000:1)`;
  expect(withSourceLines(stack, url, Number.POSITIVE_INFINITY)).not.toBe(stack);
  expect(withSourceLines(stack, url, 0)).toBe(stack);
});

test("the verifier's bundle needs no package", async () => {
  const program = join(temporaryFolder(), "verifier.mjs");
  await cp(join(first, verifier), program);
  const child = fork(program, ["verify-signatures"], { execArgv: [] });
  onTestFinished(() => void child.kill());
  expect(await once(child, "message")).toContain("ready");
  child.send({ id: 1, request: { quote: "00", root: "00", atSeconds: 0, collateral: {} } });
  const [{ result }] = await once(child, "message");
  expect(result).toEqual({ kind: "refused", reason: "Failed to decode quote" });
});
