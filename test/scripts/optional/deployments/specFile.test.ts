import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { afterEach, expect, onTestFinished, test, vi } from "vitest";
import { printError } from "../../../../scripts/lib/terminal.ts";
import { readSpecFile } from "../../../../scripts/optional/deployments/specFile.ts";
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

test("a password that a Compose file reads from the environment is kept out of the output", async () => {
  const password = "correct-horse-battery";
  vi.stubEnv("SHOP_PASSWORD", password);
  const docker = 'echo "invalid port $SHOP_PASSWORD" >&2; exit 15';
  const file = createFile("compose.yaml", "ports: [$SHOP_PASSWORD]", docker);
  const write = vi.spyOn(process.stderr, "write").mockReturnValue(true);
  onTestFinished(() => write.mockRestore());
  await readSpecFile(file).catch((error: Error) => printError(error.message));
  expect(write).toHaveBeenCalledExactlyOnceWith(expect.stringContaining("invalid port …"));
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

/** Each level has nine aliases of the level before it. */
function nestAliases(levels: number): string {
  const lines = Array.from({ length: levels }, (_, level) => {
    const aliases = Array(9).fill(`*a${level}`).join(", ");
    return `x-${level + 1}: &a${level + 1} [${aliases}]`;
  });
  return ["x-0: &a0 text", ...lines].join("\n");
}

test("aliases that multiply are refused before Compose expands them, and ordinary ones are passed on", async () => {
  const docker = `echo '{"services": {}}'`;
  await expect(readSpecFile(createFile("compose.yaml", nestAliases(10), docker))).rejects.toThrow(
    "too large once its aliases are expanded; expected at most 100000 values",
  );
  const { content } = await readSpecFile(createFile("compose.yaml", nestAliases(3), docker));
  expect(content).toEqual({ services: {} });
});

test.each([
  ["compose.yaml", `x: [${"1,".repeat(150_000)}]`, "200000 tokens of YAML"],
  ["spec.json", `[${"{},".repeat(500_000)}{}]`, "1000000 commas and opening brackets"],
])("%s with too many small values is refused before it is parsed", async (name, text, limit) => {
  await expect(readSpecFile(createFile(name, text, "exit 1"))).rejects.toThrow(
    `it is too large; expected at most ${limit}`,
  );
});

test("output of Compose that never ends is refused for its size", async () => {
  const file = createFile("compose.yaml", "services:", "/bin/cat /dev/zero");
  await expect(readSpecFile(file)).rejects.toThrow("Compose expands it to more than 64 MiB");
});

test("an env_file whose lines Compose has joined is named in a warning", async () => {
  const project = { services: { web: { environment: { A: "1\rB=2" } } } };
  const file = createFile("compose.yaml", "services:", `printf %s '${JSON.stringify(project)}'`);
  expect((await readSpecFile(file)).warnings).toEqual([
    expect.stringContaining("Compose read B as part of another variable"),
  ]);
});
