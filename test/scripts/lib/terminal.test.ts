import { spawn, spawnSync } from "node:child_process";
import { once } from "node:events";
import { closeSync, globSync, openSync, readFileSync } from "node:fs";
import { expect, onTestFinished, test } from "vitest";

/** Exceptions: terminal.ts itself, tools that print only their own text, and an example that is shipped without terminal.ts. */
const free =
  /^(?:lib\/terminal|release\/(?:strip|loadedPackages|serviceImage)|deploy\/checks\/inspectServicesProgram|build\/.*|examples\/sqlite\/tickets)\.ts$/;

test("scripts print only through terminal.ts", () => {
  const writers = globSync("**/*.ts", { cwd: "scripts", exclude: ["**/node_modules"] })
    .filter((file) => !free.test(file))
    .filter((file) =>
      /\bprocess\.std(?:out|err)\.write\b|\bconsole\./.test(
        readFileSync(`scripts/${file}`, "utf8"),
      ),
    );
  expect(writers).toEqual([]);
});

test("a closed output pipe does not end a script early", async () => {
  const script = 'import { printLine } from "./scripts/lib/terminal.ts"; let left = 9;';
  const talk =
    "const talk = () => left-- > 0 ? (printLine('a'), setImmediate(talk)) : (process.exitCode = 7);";
  const child = spawn(
    process.execPath,
    ["--input-type=module", "--eval", `${script}${talk}talk()`],
    {
      stdio: ["ignore", "pipe", "inherit"],
    },
  );
  child.stdout.destroy();
  const [code] = await once(child, "exit");
  expect(code).toBe(7);
});

const printVersion = ["scripts/main.ts", "version", "--json"];

test("a command fails if its output cannot be written", () => {
  const readOnly = openSync(import.meta.filename, "r");
  onTestFinished(() => closeSync(readOnly));
  const { status, stderr } = spawnSync(process.execPath, printVersion, {
    stdio: ["ignore", readOnly, "pipe"],
    encoding: "utf8",
  });
  expect(stderr).toContain("error: cannot write to standard output: EBADF");
  expect(status).toBe(1);
});

test("a command succeeds if its reader closes the pipe", async () => {
  const child = spawn(process.execPath, printVersion, { stdio: ["ignore", "pipe", "inherit"] });
  child.stdout.destroy();
  expect(await once(child, "exit")).toEqual([0, null]);
});
