/** Pausing on a host that is too busy to freeze a container at once. A script stands in for the program `docker`. */
import { existsSync, readFileSync, writeFileSync } from "node:fs";
import { delimiter, join } from "node:path";
import { afterEach, expect, test, vi } from "vitest";
import type { NodeContainer } from "../../../../scripts/clusterAccess/docker/clusterContainers.ts";
import { pauseContainer } from "../../../../scripts/clusterAccess/docker/pause.ts";
import { containerNodes } from "../../../../scripts/lab/containers/compose.ts";
import { temporaryFolder } from "../../../support/folders.ts";

afterEach(() => vi.unstubAllEnvs());

/** @param status null if there is no such container */
function stubDocker(failures: number, status: string | null) {
  const folder = temporaryFolder();
  const inspect = status === null ? "echo 'No such container' >&2; exit 1" : `echo ${status}; exit`;
  const script = `#!/bin/sh
    cd "$(dirname "$0")"
    if [ "$1" != pause ]; then ${inspect}; fi
    echo >>attempts
    if [ "$(wc -l <attempts)" -le ${failures} ]; then echo 'unable to freeze' >&2; exit 1; fi
    touch paused`;
  writeFileSync(join(folder, "docker"), script, { mode: 0o700 });
  const { PATH: path } = process.env;
  vi.stubEnv("PATH", `${folder}${delimiter}${path}`);
  return {
    countAttempts: () => readFileSync(join(folder, "attempts")).length,
    isPaused: () => existsSync(join(folder, "paused")),
  };
}

test("`fault` pauses a container although the runtime gives up at first", async () => {
  const engine = stubDocker(2, "running");
  await containerNodes(() => ({ name: "node1" }) as NodeContainer, vi.fn()).pause(1);
  expect(engine.isPaused()).toBe(true);
});

test("a container that never freezes fails with the runtime's reason", async () => {
  stubDocker(1_000, "running");
  await expect(pauseContainer("node1")).rejects.toThrow("pause node1 failed: unable to freeze");
});

test.each(["paused", "created", "exited"])(
  "a container that is %s is left alone",
  async (status) => {
    const engine = stubDocker(1_000, status);
    await pauseContainer("node1");
    expect(engine.countAttempts()).toBe(1);
  },
);

test("a missing container fails at the first attempt", async () => {
  const engine = stubDocker(1_000, null);
  await expect(pauseContainer("node1")).rejects.toThrow("No such container");
  expect(engine.countAttempts()).toBe(1);
});
