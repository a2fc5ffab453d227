import { readdirSync, readFileSync, rmSync, statSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";
import { createLogFileWriter } from "../../../node/src/telemetry/logFile.ts";
import { createLogger } from "../../../node/src/telemetry/logger.ts";
import { temporaryFolder } from "../../support/folders.ts";

function logging() {
  const folder = join(temporaryFolder(), "logs");
  const lines: string[] = [];
  const destination = { write: (line: string) => void lines.push(line) };
  const log = createLogger({ level: "info", destination, copy: createLogFileWriter(folder) });
  return { folder, file: join(folder, "node.log"), lines, log };
}

test("the log file has the redacted output lines, and only the node's user can read it", () => {
  const { file, lines, log } = logging();
  log.info({ secret: "hunter2" }, "reached https://user:hunter2@rpc.example");
  log.debug({}, "below the level");
  log.child({ part: "chain" }).warn({}, "away");
  expect(lines).toHaveLength(2);
  expect(readFileSync(file, "utf8")).toBe(lines.join(""));
  expect(readFileSync(file, "utf8")).not.toContain("hunter2");
  expect(statSync(file).mode & 0o777).toBe(0o600);
});

test("two log files of bounded size keep the newest lines, even across restarts", () => {
  const folder = temporaryFolder();
  for (const line of ["één\n", "two\n", "six\n", "ten\n", "end\n"])
    createLogFileWriter(folder, 8)(line);
  const files = readdirSync(folder).map((name) => [name, readFileSync(join(folder, name), "utf8")]);
  expect(Object.fromEntries(files)).toEqual({
    "node.previous.log": "two\nsix\n",
    "node.log": "ten\nend\n",
  });
});

test("an unwritable log directory causes one warning, and logging resumes once it is writable", () => {
  const { folder, file, lines, log } = logging();
  writeFileSync(folder, "a file in its place");
  log.info({}, "first");
  log.info({}, "second");
  rmSync(folder);
  log.info({}, "third");
  expect(lines.map((line) => JSON.parse(line).msg)).toEqual([
    "first",
    expect.stringMatching(/^LOG_DIR: expected a directory that this user can write.*logs/),
    "second",
    "third",
  ]);
  expect(readFileSync(file, "utf8")).toBe(lines[3]);
});
