import { readFileSync } from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";
import { exitInvariant } from "../../node/src/runtime/perform.ts";
import { exitBadConfiguration } from "../../node/src/startNode.ts";

const read = (name: string) =>
  readFileSync(join(import.meta.dirname, "../../compose", name), "utf8");
const setting = (name: string) =>
  new RegExp(`^${name}=(.*)$`, "m").exec(read("systemd/dstack-cluster.service"))?.[1]?.split(" ");

test("the unit starts the node's program, and not again after an exit that needs a person", () => {
  const [, command = ""] = /^CMD (.*)$/m.exec(read("Dockerfile")) ?? [];
  const [, ...args] = JSON.parse(command.replace("main.js", "main.ts")) as readonly string[];
  expect(setting("ExecStart")?.slice(1)).toEqual(args);
  expect(setting("Restart")).toEqual(["always"]);
  expect(setting("RestartPreventExitStatus")?.map(Number)).toEqual([
    exitBadConfiguration,
    exitInvariant,
  ]);
});

test("the node's files are in the folders that systemd lets it write, and no core dump is", () => {
  expect(setting("Environment")).toEqual([
    `DATA_DIR=/var/lib/${setting("StateDirectory")}`,
    `NODE_COMPILE_CACHE=/var/cache/${setting("CacheDirectory")}`,
  ]);
  expect(setting("LimitCORE")).toEqual(["0"]);
});
