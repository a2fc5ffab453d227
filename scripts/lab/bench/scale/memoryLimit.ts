/**
 * Limits the memory of each node as a container does: with a separate cgroup (v1 or v2). The node enters its cgroup
 * before Node.js starts, because V8's heap size and the store's quota are derived from the limit.
 */
import { execFileSync } from "node:child_process";
import { existsSync, mkdirSync, readFileSync, rmdirSync, writeFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { describeError } from "../../../lib/failure.ts";
import { printError } from "../../../lib/terminal.ts";
import { pollUntil } from "../../../lib/wait.ts";
import type { AdaptNode } from "../../../local/context.ts";

export type MemoryLimit = {
  /** Why the limit is not enforced; null if it is. */
  readonly refusal: string | null;
  readonly adaptNode: AdaptNode;
  /** Removes the cgroups. Call it once the nodes have ended. */
  remove(): Promise<void>;
};

/** The cgroup below which the nodes' cgroups are made. */
export type ParentCgroup = { readonly version: 1 | 2; readonly directory: string };

const enterCgroup = 'echo $$ >"$0/cgroup.procs" && exec "$@"';
const removeTimeoutMs = 5_000;

/** Prepares cgroups for the nodes with the numbers 1 to `nodeCount`, if the machine allows it. */
export function createMemoryLimit(limitBytes: number, nodeCount: number): MemoryLimit {
  const created: string[] = [];
  const remove = async () => {
    for (const directory of created.splice(0)) await removeCgroup(directory);
  };
  try {
    const parent = findParentCgroup(readFileSync("/proc/self/cgroup", "utf8"), "/sys/fs/cgroup");
    for (let number = 1; number <= nodeCount; number++) {
      const directory = join(parent.directory, `dstack-cluster-bench-${process.pid}-${number}`);
      mkdirSync(directory);
      created.push(directory);
      setLimit(directory, parent.version, limitBytes);
      // Permission to create a cgroup does not imply permission to move a process into it.
      execFileSync("/bin/sh", ["-c", enterCgroup, directory, "/bin/sh", "-c", ":"], {
        stdio: "pipe",
      });
    }
  } catch (error) {
    return { refusal: describeError(error), adaptNode: (_, command) => command, remove };
  }
  const adaptNode: AdaptNode = (number, command) => ({
    ...command,
    program: "/bin/sh",
    args: ["-c", enterCgroup, created[number - 1] ?? "", command.program, ...command.args],
  });
  return { refusal: null, adaptNode, remove };
}

/**
 * Finds the cgroup in which the nodes' cgroups can be created. With cgroup v1, this is the process's own cgroup. With
 * v2, a cgroup that contains processes cannot limit its children, so the result is the nearest cgroup that enables the
 * memory controller for its children.
 *
 * @param ownCgroups the content of /proc/self/cgroup
 * @param root where cgroups are mounted
 */
export function findParentCgroup(ownCgroups: string, root: string): ParentCgroup {
  const version1Path = /^\d+:(?:[^:]*,)?memory(?:,[^:]*)?:(\/.*)$/m.exec(ownCgroups)?.[1];
  if (version1Path !== undefined)
    return { version: 1, directory: join(root, "memory", version1Path) };
  for (let path = /^0::(\/.*)$/m.exec(ownCgroups)?.[1] ?? "/"; ; path = dirname(path)) {
    const directory = join(root, path);
    const control = join(directory, "cgroup.subtree_control");
    if (existsSync(control) && /\bmemory\b/.test(readFileSync(control, "utf8"))) {
      return { version: 2, directory };
    }
    if (path === "/") throw new Error("no cgroup offers the memory controller");
  }
}

/** Sets the memory limit. Also disables swap, if the kernel has swap accounting. */
function setLimit(directory: string, version: 1 | 2, limitBytes: number): void {
  const [memory, swap, swapBytes] =
    version === 1
      ? ["memory.limit_in_bytes", "memory.memsw.limit_in_bytes", limitBytes]
      : ["memory.max", "memory.swap.max", 0];
  // "r+" creates no file, so a directory that is not a cgroup is refused.
  writeFileSync(join(directory, memory), String(limitBytes), { flag: "r+" });
  if (existsSync(join(directory, swap))) writeFileSync(join(directory, swap), String(swapBytes));
}

/** A node's child processes end a moment after the node, and keep its cgroup busy until then. */
async function removeCgroup(directory: string): Promise<void> {
  let reason = "";
  const isRemoved = () => {
    try {
      rmdirSync(directory);
      return true;
    } catch (error) {
      reason = describeError(error);
      return false;
    }
  };
  if (await pollUntil(isRemoved, removeTimeoutMs)) return;
  printError(`the cgroup ${directory} is left behind (${reason}); remove it with rmdir`);
}
