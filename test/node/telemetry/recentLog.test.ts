import { appendFileSync, readdirSync, statSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { expect, onTestFinished, test, vi } from "vitest";
import { createSecretFilter } from "../../../node/src/config/secretFilter.ts";
import { createLogger } from "../../../node/src/telemetry/logger.ts";
import { openRecentLog } from "../../../node/src/telemetry/recentLog.ts";
import { temporaryFolder } from "../../support/folders.ts";

const line = (msg: unknown, level = "info") => JSON.stringify({ level, msg });

/** Makes every write seem to take this long. */
function setWriteTime(ms: number): void {
  let nowMs = 0;
  const clock = vi.spyOn(performance, "now").mockImplementation(() => {
    nowMs += ms;
    return nowMs;
  });
  onTestFinished(() => clock.mockRestore());
}

test("memory and files are bounded, and a reader learns how many lines it has missed", () => {
  setWriteTime(0);
  const [folder, bytesMax] = [temporaryFolder(), 3 * line(0).length];
  const log = openRecentLog(folder, bytesMax);
  for (let at = 0; at < 10; at += 1) log.append(line(at));
  expect(log.read({ from: 2 })).toEqual({
    lines: [line(7), line(8), line(9)],
    next: 10,
    missed: 5,
  });
  expect([log.read({ tail: 1 }).lines, log.read({ from: 99 }).lines]).toEqual([[line(9)], []]);
  const fits = (name: string) => statSync(join(folder, name)).size <= bytesMax;
  expect(readdirSync(folder).map(fits)).toEqual([true, true]);
});

test("the next process gets the lines, except for debug lines and torn ones", () => {
  setWriteTime(0);
  const folder = temporaryFolder();
  const log = openRecentLog(folder);
  log.append(line(1));
  log.append(line(2, "debug"));
  appendFileSync(join(folder, "node.log"), '\n{"level":"in');
  log.append(line(3));
  expect(openRecentLog(folder).read({}).lines).toEqual([line(1), line(3)]);
});

test("lines stay in memory if the disk fails or is slow", () => {
  setWriteTime(500);
  const folder = temporaryFolder();
  writeFileSync(join(folder, "file"), "");
  for (const log of [openRecentLog(folder), openRecentLog(join(folder, "file"))]) {
    for (const msg of [1, 2]) log.append(line(msg));
    expect(log.read({}).lines).toEqual([line(1), line(2)]);
  }
  expect(openRecentLog(folder).read({}).lines).toEqual([line(1)]);
});

test("the secret variables are removed from each line", () => {
  const environment = {
    RPC_KEYS: "first-planted,second-planted",
    DATABASE_PASSWORD: 'a "planted" word',
    BACKUP_S3_CREDENTIALS: "id-is-planted:key/is+planted",
  };
  const recent = openRecentLog(null);
  const hideSecrets = createSecretFilter(environment);
  const log = createLogger({ level: "info", hideSecrets, destination: { write: recent.append } });
  log.info(environment, Object.values(environment).map(encodeURIComponent).join());
  expect(recent.read({}).lines).toEqual([expect.not.stringContaining("planted")]);
});

test("a secret access key with colons is removed as a whole", () => {
  const hideSecrets = createSecretFilter({ BACKUP_S3_CREDENTIALS: "id:one:two:three" });
  expect(hideSecrets("refused one:two:three")).toBe("refused [redacted]");
});
