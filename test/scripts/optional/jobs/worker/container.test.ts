/** Which engines `work --docker` accepts. A script stands in for the program `docker`. */
import { writeFile } from "node:fs/promises";
import { join } from "node:path";
import { afterEach, expect, test, vi } from "vitest";
import { requireDocker } from "../../../../../scripts/optional/jobs/worker/container.ts";
import { temporaryFolder } from "../../../../support/folders.ts";

const serverVersion = (name: string) => ({ Server: { Components: [{ Name: name }] } });
const limits = { MemoryLimit: true, PidsLimit: true };

afterEach(() => vi.unstubAllEnvs());

async function stubDocker(version: object, info: object): Promise<void> {
  const folder = temporaryFolder();
  const script = `#!/bin/sh
    if [ "$1" = version ]; then echo '${JSON.stringify(version)}'; else echo '${JSON.stringify(info)}'; fi`;
  await writeFile(join(folder, "docker"), script, { mode: 0o700 });
  vi.stubEnv("PATH", folder);
}

test("Docker is accepted", async () => {
  await stubDocker(serverVersion("Engine"), limits);
  await expect(requireDocker()).resolves.toBeUndefined();
});

test.each([
  [serverVersion("Podman Engine"), limits, "is Podman Engine: expected Docker"],
  [{ Client: { Version: "4.3.1" } }, { host: {} }, "is another engine, such as Podman"],
  [serverVersion("Engine"), { ...limits, MemoryLimit: false }, "cannot limit a job's memory"],
])("an engine that may not confine jobs is refused: %j %j", async (version, info, reason) => {
  await stubDocker(version, info);
  await expect(requireDocker()).rejects.toThrow(reason);
});
