import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { afterEach, expect, test, vi } from "vitest";
import { readSpecFile } from "../../../../scripts/operations/deployments/specFile.ts";
import { temporaryFolder } from "../../../support/folders.ts";

afterEach(() => void vi.unstubAllEnvs());

/** @param docker a shell script that stands in for the only program on the PATH; null for a machine without Docker */
function createFile(name: string, text: string, docker: string | null): string {
  const folder = temporaryFolder();
  if (docker !== null)
    writeFileSync(join(folder, "docker"), `#!/bin/sh\n${docker}`, { mode: 0o755 });
  vi.stubEnv("PATH", folder);
  writeFileSync(join(folder, name), text);
  return join(folder, name);
}

test("JSON is read without Docker", async () => {
  const file = createFile("project", ' {"services": {}}', null);
  expect(await readSpecFile(file)).toMatchObject({ content: { services: {} }, isJson: true });
});

test.each([
  ["no Docker", null],
  ["Docker 26 without Compose", "echo 'unknown flag: --file' >&2; exit 125"],
])("YAML on a machine with %s is refused with both ways out", async (_, docker) => {
  await expect(readSpecFile(createFile("compose.yaml", "services:", docker))).rejects.toThrow(
    /needs `docker compose`.*Install it, or pass what `docker compose config --format json` prints/,
  );
});

test("Compose's reason for refusing a file is passed on", async () => {
  const file = createFile("compose.yaml", "services:", "echo 'no such key' >&2; exit 15");
  await expect(readSpecFile(file)).rejects.toThrow("Compose refuses it: no such key");
});

test("Compose's warnings are passed on, and an override file that is not read is named", async () => {
  const docker = `echo 'time="1" level=warning msg="A is not set"' >&2; echo '{"services": {}}'`;
  const file = createFile("compose.yaml", "services:", docker);
  writeFileSync(file.replace(/yaml$/, "override.yaml"), "");
  expect((await readSpecFile(file)).warnings).toEqual([
    "Compose: A is not set",
    expect.stringContaining("compose.override.yaml is not read"),
  ]);
});
