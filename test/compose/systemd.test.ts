import { readFileSync } from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";
import { exitInvariant } from "../../node/src/runtime/perform.ts";
import { exitBadConfiguration } from "../../node/src/startup/startFailure.ts";

const read = (name: string) =>
  readFileSync(join(import.meta.dirname, "../../compose", name), "utf8");
const setting = (name: string) =>
  new RegExp(`^${name}=(.*)$`, "m").exec(read("systemd/dstack-cluster.service"))?.[1]?.split(" ");

test("the unit starts the node, and does not restart it after an exit that needs an operator", () => {
  const [, command = ""] = /^CMD (.*)$/m.exec(read("Dockerfile")) ?? [];
  const [, ...args] = JSON.parse(
    command.replace("node/src/", "dist/node/src/"),
  ) as readonly string[];
  expect(setting("ExecStart")?.slice(1)).toEqual(args);
  expect(setting("Restart")).toEqual(["always"]);
  expect(setting("RestartPreventExitStatus")?.map(Number)).toEqual([
    exitBadConfiguration,
    exitInvariant,
  ]);
});

test("the unit puts the node's files in systemd's writable folders, and disables core dumps", () => {
  expect(setting("Environment")).toEqual([
    `DATA_DIR=/var/lib/${setting("StateDirectory")}`,
    `NODE_COMPILE_CACHE=/var/cache/${setting("CacheDirectory")}`,
  ]);
  expect(setting("LimitCORE")).toEqual(["0"]);
});
