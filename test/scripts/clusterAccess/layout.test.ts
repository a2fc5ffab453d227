import { existsSync, statSync } from "node:fs";
import { mkdir } from "node:fs/promises";
import { join } from "node:path";
import { expect, test } from "vitest";
import {
  controlSocket,
  createLayout,
  guestSocket,
  makeSocketDir,
  removeTemporarySockets,
} from "../../../scripts/clusterAccess/layout.ts";
import { temporaryFolder } from "../../support/folders.ts";

test("sockets are placed in the data directory if their paths are short enough", async () => {
  const dataDir = temporaryFolder();
  const socketDir = await makeSocketDir(createLayout(dataDir));
  expect(socketDir).toBe(join(dataDir, "sockets"));
  expect(statSync(socketDir).mode & 0o777).toBe(0o700);
});

test("sockets of a deeply nested data directory are placed elsewhere, and removed from there", async () => {
  const dataDir = join(temporaryFolder(), "deep".repeat(30));
  const socketDir = await makeSocketDir(createLayout(dataDir));
  for (const path of [guestSocket(socketDir, "node99"), controlSocket(socketDir)]) {
    expect(Buffer.byteLength(path)).toBeLessThanOrEqual(103);
  }
  expect(statSync(socketDir).mode & 0o777).toBe(0o700);

  removeTemporarySockets(socketDir);
  expect(existsSync(socketDir)).toBe(false);
});

test("socket clean-up removes no other folder", async () => {
  const dataDir = temporaryFolder();
  const near = join(dataDir, "sockets");
  await mkdir(near);
  removeTemporarySockets(near);
  removeTemporarySockets(dataDir);
  expect(existsSync(near)).toBe(true);
});
