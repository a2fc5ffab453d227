/** A process that writes through the node's own disk module, with the preload in it. */
import { execFileSync } from "node:child_process";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";
import { createDiskConditions } from "../../../../scripts/lab/diskFaults/conditions.ts";
import { temporaryFolder } from "../../../support/folders.ts";

const diskModule = new URL("../../../../node/src/storage/disk.ts", import.meta.url);
/** A small write is made on the event loop, and a large one in the thread pool. */
const source = `
  const { realDisk } = await import(${JSON.stringify(diskModule)});
  const file = await realDisk("none").open(import.meta.dirname + "/data", "empty");
  const outcomes = [];
  for (const size of [10, 100_000]) {
    const startedMs = performance.now();
    const code = await file.write(Buffer.alloc(size), 0).then(() => "ok", ({ code }) => code);
    outcomes.push({ code, ms: performance.now() - startedMs });
  }
  console.log(JSON.stringify(outcomes));
`;

function writingNode() {
  const folder = temporaryFolder();
  const conditions = createDiskConditions(join(folder, "faults"));
  const main = join(folder, "main.mjs");
  writeFileSync(main, source);
  const command = { program: process.execPath, args: [main], env: {}, logFile: "" };
  const { program, args, env } = conditions.adapt(1, command);
  const write = (): readonly { readonly code: string; readonly ms: number }[] =>
    JSON.parse(execFileSync(program, args, { env, encoding: "utf8" }));
  return { conditions, write };
}

test("a full disk fails its node's data writes until it is healed, but not its log output", async () => {
  const { conditions, write } = writingNode();
  const heal = await conditions.impair(1, { delayMs: 0, isFull: true });
  expect(write()).toMatchObject([{ code: "ENOSPC" }, { code: "ENOSPC" }]);
  await heal();
  await conditions.impair(2, { delayMs: 0, isFull: true });
  expect(write()).toMatchObject([{ code: "ok" }, { code: "ok" }]);
});

test("a slow disk delays each write", async () => {
  const { conditions, write } = writingNode();
  await conditions.impair(1, { delayMs: 200, isFull: false });
  const outcomes = write();
  expect(outcomes).toMatchObject([{ code: "ok" }, { code: "ok" }]);
  expect(Math.min(...outcomes.map(({ ms }) => ms))).toBeGreaterThan(100);
});
