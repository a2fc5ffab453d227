import { spawn } from "node:child_process";
import { once } from "node:events";
import { existsSync, readdirSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { expect, onTestFinished, test } from "vitest";
import { writeNewFile } from "../../../scripts/lib/newFile.ts";
import { temporaryFolder } from "../../support/folders.ts";

const moduleUrl = new URL("../../../scripts/lib/newFile.ts", import.meta.url);

async function* twoParts(between: () => void): AsyncGenerator<string> {
  yield "one ";
  between();
  yield "two";
}

/** Runs a process that writes `file` from a generator with this body. `limit` is the file's size in blocks. */
function startWriter(file: string, body: string, limit = "unlimited") {
  const source = `import { writeNewFile } from "${moduleUrl}";
    await writeNewFile(process.argv[1], (async function* () { ${body} })())
      .catch((error) => console.log(error.message));`;
  const node = [process.execPath, "--input-type=module", "-e", source, file];
  const child = spawn("sh", ["-c", `ulimit -f ${limit}; exec "$@"`, "sh", ...node]);
  onTestFinished(() => void child.kill("SIGKILL"));
  return child;
}

test("a file gets its name only when it is complete", async () => {
  const folder = temporaryFolder();
  const file = join(folder, "keys");
  await writeNewFile(
    file,
    twoParts(() => expect(existsSync(file)).toBe(false)),
  );
  expect([readdirSync(folder), readFileSync(file, "utf8")]).toEqual([["keys"], "one two"]);
});

test("a file that appears in the meantime is not replaced", async () => {
  const folder = temporaryFolder();
  const file = join(folder, "keys");
  const writing = writeNewFile(
    file,
    twoParts(() => writeFileSync(file, "other")),
  );
  await expect(writing).rejects.toThrow("it already exists");
  expect([readdirSync(folder), readFileSync(file, "utf8")]).toEqual([["keys"], "other"]);
});

test("a failure of the last write is reported, and leaves no file", async () => {
  const folder = temporaryFolder();
  const child = startWriter(join(folder, "keys"), 'yield "x".repeat(10_000);', "4");
  expect((await child.stdout.toArray()).join("")).toMatch(/^cannot write .*keys: .*too large/);
  expect(readdirSync(folder)).toEqual([]);
});

test("SIGTERM ends the process, and leaves no file", async () => {
  const folder = temporaryFolder();
  const wait =
    'yield "x"; console.log("waiting"); await new Promise(() => setInterval(() => {}, 1_000));';
  const child = startWriter(join(folder, "keys"), wait);
  await once(child.stdout, "data");
  child.kill("SIGTERM");
  expect(await once(child, "exit")).toEqual([null, "SIGTERM"]);
  expect(readdirSync(folder)).toEqual([]);
});
