import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { expect, onTestFinished, test } from "vitest";
import { findParentCgroup } from "../../../../../scripts/lab/bench/scale/memoryLimit.ts";

/** @param controllers for each cgroup, those that it passes on to its children */
function cgroupTree(controllers: Readonly<Record<string, string>>): string {
  const root = mkdtempSync(join(tmpdir(), "dstack-cgroups-"));
  onTestFinished(() => rmSync(root, { recursive: true }));
  for (const [path, list] of Object.entries(controllers)) {
    mkdirSync(join(root, path), { recursive: true });
    writeFileSync(join(root, path, "cgroup.subtree_control"), `${list}\n`);
  }
  return root;
}

test("with cgroup v1, the nodes' cgroups are created below the process's own cgroup", () => {
  expect(findParentCgroup("5:cpu:/\n4:memory:/jobs/7\n0::/\n", "/cgroup")).toEqual({
    version: 1,
    directory: "/cgroup/memory/jobs/7",
  });
});

test("with cgroup v2, the nodes' cgroups are created below the nearest cgroup that delegates the memory controller", () => {
  const root = cgroupTree({
    ".": "memory",
    user: "cpu memory",
    "user/app": "pids",
    "user/app/shell": "",
  });
  expect(findParentCgroup("0::/user/app/shell\n", root)).toEqual({
    version: 2,
    directory: join(root, "user"),
  });
});

test("a machine without the memory controller is refused", () => {
  expect(() => findParentCgroup("0::/user\n", cgroupTree({ ".": "cpu", user: "" }))).toThrow(
    "no cgroup offers the memory controller",
  );
});
