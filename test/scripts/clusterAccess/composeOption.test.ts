import { chmodSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { expect, onTestFinished, test, vi } from "vitest";
import { commands } from "../../../scripts/commands/table.ts";
import { temporaryFolder } from "../../support/folders.ts";

const workload = `${"11".repeat(20)}/${"22".repeat(32)}`;

test.each([
  ["status", []],
  ["fault", ["heal"]],
  ["verify", []],
  ["connect", []],
  ["admission", []],
  ["login", []],
  ["receipt", [import.meta.filename]],
  ["job", ["show", "j1"]],
  ["deployment", ["list"]],
  ["governance", ["list"]],
  ["adapter", []],
  ["canteen", []],
  ["store", ["save", "-"]],
  ["effects", []],
  ["doctor", []],
  ["workload", [workload, "--remove"]],
  ["permit-cold-start", ["node3"]],
  ["guardian", []],
  ["rotate-app-key", []],
])("%s looks for the project that --compose names", async (name, args) => {
  // This stand-in for Docker records its arguments, and lists no container.
  const folder = temporaryFolder();
  writeFileSync(join(folder, "docker"), `#!/bin/sh\necho "$@" >> "${folder}/calls"\n`);
  chmodSync(join(folder, "docker"), 0o755);
  vi.stubEnv("PATH", folder);
  onTestFinished(() => void vi.unstubAllEnvs());
  const program = await commands.get(name)?.program();
  await expect(program?.main([...args, "--compose", "shop"], commands)).rejects.toThrow("shop");
  expect(readFileSync(join(folder, "calls"), "utf8")).toContain("com.docker.compose.project=shop");
});
