import { readFileSync } from "node:fs";
import { expect, test } from "vitest";
import { nodeFlags } from "../../scripts/local/node.ts";

test.each([
  "compose/Dockerfile",
  "compose/cluster.yaml",
  "compose/dstack.yaml",
  "compose/systemd/dstack-cluster.service",
  "scripts/new/template/Dockerfile",
])("%s starts a node with the same V8 flags as a local cluster", (path) => {
  const text = readFileSync(new URL(`../../${path}`, import.meta.url), "utf8");
  expect(text.match(/--[\w=-]+/g)?.join(" ")).toContain(nodeFlags.join(" "));
});
