/**
 * Starts each node from a copy of the program. A node loads some files long after its start: the quote verifier, helper
 * programs, the console, and packages that few nodes need. With a copy, these are still the files of its own release
 * after `git pull` or `npm install`. A restarted node gets a copy of whatever is installed then.
 */
import { existsSync } from "node:fs";
import { join, relative } from "node:path";
import { bundles, findBundle } from "../../lib/bundles.ts";
import type { Command } from "../../lib/child.ts";
import { describeError, StartError } from "../../lib/failure.ts";
import { projectRoot } from "../../lib/projectRoot.ts";
import type { Supervisor } from "../../lib/supervisor.ts";
import { clockPreload } from "../network/clocks.ts";
import { nodeMain } from "../programs.ts";
import { copyProgram, removeOtherCopies } from "./copyProgram.ts";

type Copy = { readonly root: string; readonly main: string; readonly preload: string };

const nodePrograms = [nodeMain, join(projectRoot, "dist", bundles["node/src/main.ts"])];

/**
 * @param folder holds the copies. No node may be running from it yet.
 * @returns a supervisor that passes all other programs on unchanged
 */
export function startNodesFromCopies(supervisor: Supervisor, folder: string): Supervisor {
  // The first copy is made while the chain starts. A failure is reported when the first node needs it.
  let pending: Promise<Copy> | null = makeCopy(folder).then(async (copy) => {
    await removeOtherCopies(copy.root);
    return copy;
  });
  pending.catch(() => undefined);

  return {
    ...supervisor,
    async start(service) {
      if (!nodePrograms.includes(service.command.args.at(-1) ?? ""))
        return supervisor.start(service);
      // Nodes that start together share one copy.
      pending ??= makeCopy(folder);
      const copy = await pending.finally(() => {
        pending = null;
      });
      return supervisor.start({ ...service, command: moveToCopy(service.command, copy) });
    },
  };
}

/**
 * Makes the copy before a node is stopped for a restart. So an unfinished installation stops no node, and the node is not
 * down during the copying.
 *
 * @throws StartError
 */
export async function prepareCopy(folder: string): Promise<void> {
  // Without the folder, the cluster's `start` makes no copies.
  if (existsSync(folder)) await makeCopy(folder);
}

/** A clone's build is copied if it is up to date, and otherwise its sources. */
async function makeCopy(folder: string): Promise<Copy> {
  const usesBuild = findBundle("node/src/main.ts") !== null;
  const toPath = (file: string) =>
    relative(projectRoot, usesBuild ? file.replace(/\.ts$/, ".js") : file);
  const [main, preload] = [toPath(nodeMain), toPath(clockPreload)];
  const program = {
    root: usesBuild ? join(projectRoot, "dist") : projectRoot,
    paths: ["package.json", "node", preload],
  };
  try {
    const root = await copyProgram(program, folder);
    return { root, main: join(root, main), preload: join(root, preload) };
  } catch (cause) {
    const reason = describeError(cause);
    throw new StartError(`cannot copy the node's program to ${folder}: ${reason}`, { cause });
  }
}

function moveToCopy(command: Command, { root, main, preload }: Copy): Command {
  const args = command.args.map((arg) => (arg === clockPreload ? preload : arg)).with(-1, main);
  // The cache has an entry for each path, so it is removed together with the copy.
  const env = { ...command.env, NODE_COMPILE_CACHE: join(root, "compile-cache") };
  return { ...command, args, env };
}
