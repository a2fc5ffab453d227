import { spawnSync } from "node:child_process";
import { rmSync } from "node:fs";
import { expect, test } from "vitest";
import { runCliJson } from "../../support/commandLine.ts";

const hasEtcdctl = spawnSync("etcdctl", ["version"]).status === 0;

test.skipIf(!hasEtcdctl)("--starts times each of the README's commands", async () => {
  type Report = { readonly file: string; readonly starts: unknown };
  const { file, starts } = await runCliJson<Report>(["bench", "--starts", "1"]);
  rmSync(file);
  const commands = ["start,", "start --production", "status", "app", "app", "fault restart"];
  expect(starts).toEqual(
    commands.map((command) => ({
      what: expect.stringMatching(`^${command}`),
      milliseconds: [expect.any(Number)],
    })),
  );
});

test("--starts asks for etcdctl before it starts a cluster", () => {
  const args = ["scripts/dstack-cluster.js", "bench", "--starts"];
  const env = { ...process.env, PATH: "" };
  const { status, stderr } = spawnSync(process.execPath, args, { env, encoding: "utf8" });
  expect(stderr).toMatch(/^error: --starts needs the program etcdctl; /);
  expect(status).toBe(1);
});
