/**
 * `start --watch`: restarts the nodes whenever a file of the user's services is saved.
 *
 * A new version first starts in a trial node, which has an empty disk and no guest agent, and so never joins. That runs the
 * node's own checks, and the members go on serving if one fails. They are then killed, because one of them may hang.
 */
import { once } from "node:events";
import { mkdirSync, rmSync } from "node:fs";
import { type AddressInfo, createServer } from "node:net";
import { join, relative } from "node:path";
import { setTimeout as delay } from "node:timers/promises";
import { fileURLToPath, pathToFileURL } from "node:url";
import type { Layout } from "../../clusterAccess/layout.ts";
import { host } from "../../clusterAccess/ports.ts";
import { type Command, describeExit, run } from "../../lib/child.ts";
import { describeError } from "../../lib/failure.ts";
import { lastLines } from "../../lib/logLines.ts";
import { pollUntil } from "../../lib/wait.ts";
import type { Cluster } from "../clusterType.ts";
import type { AdaptNode } from "../context.ts";
import { isReady } from "../node.ts";
import { listChangedFiles } from "./sourcesPreload.ts";

export type ServiceWatcher = {
  /** Every node must be started through this. */
  readonly adaptNode: AdaptNode;
  /** Resolves once `signal` is aborted, and no node is being started. */
  run(cluster: Cluster, signal: AbortSignal): Promise<void>;
};

const preload = fileURLToPath(new URL("./sourcesPreload.ts", import.meta.url));
const pollIntervalMs = 100;
const trialMsMax = 20_000;
const serveMsMax = 60_000;
/** Not 0, with which a process also ends if a service awaits something that never happens. */
const startedExitCode = 64;

/** @param adaptFurther is applied to the members, but not to the trial node */
export function createServiceWatcher(
  { watchDir }: Layout,
  report: (line: string) => void,
  adaptFurther: AdaptNode = (_, command) => command,
): ServiceWatcher {
  /** Two folders take turns. One has the version that the nodes run, and the other is for the next trial. */
  let [current, spare] = [join(watchDir, "a"), join(watchDir, "b")];
  let nodeCommand: Command | undefined;
  /** The first version has no trial, so its nodes run all checks themselves. */
  let checkedEnvironment = {};

  async function watch(cluster: Cluster, signal: AbortSignal): Promise<void> {
    let lastTried = current;
    const listChanged = () => listChangedFiles(lastTried);
    const isOutdated = () => signal.aborted || listChanged().length > 0;

    async function switchVersions(): Promise<void> {
      [current, spare] = [spare, current];
      const positions = cluster.positions();
      const running = positions.filter((position) => cluster.nodes[position]?.pid() != null);
      await Promise.all(running.map((position) => cluster.kill(position, "SIGKILL")));
      await Promise.all(positions.map(cluster.restart));
    }

    async function reload(command: Command): Promise<string | null> {
      lastTried = createVersion(spare);
      const problem = await runTrial(command, lastTried, isOutdated);
      if (isOutdated()) return null;
      if (problem !== null) return `error: the old version keeps running, because ${problem}`;
      checkedEnvironment = { DSTACK_CLUSTER_SOURCES_CHECKED: "1" };
      await switchVersions();
      const nodes = cluster.nodes.filter((_, position) => cluster.positions().includes(position));
      const haveExited = () => nodes.every(({ pid }) => pid() === null);
      const areReady = async () =>
        (await Promise.all(nodes.map(({ url }) => isReady(url)))).every(Boolean);
      const isOver = async () => isOutdated() || haveExited() || (await areReady());
      if (!(await pollUntil(isOver, serveMsMax, pollIntervalMs)))
        return "error: not all nodes serve the new version; `npx dstack-cluster doctor` shows why";
      if (!haveExited()) return isOutdated() ? null : "serving    the new version";
      await switchVersions();
      return "error: all nodes have exited with the new version, so the old one is started again";
    }

    report("watching   the files in SERVICES, and your own files that they import");
    while (!signal.aborted) {
      await delay(pollIntervalMs);
      const changed = listChanged();
      if (changed.length === 0 || nodeCommand === undefined) continue;
      report(`changed    ${changed.map((file) => relative(".", file)).join(", ")}`);
      const outcome = await reload(nodeCommand).catch((error) => `error: ${describeError(error)}`);
      if (outcome !== null) report(outcome);
    }
  }

  return {
    run: watch,
    adaptNode(number, command) {
      // Not earlier, because only now is the data directory locked.
      if (nodeCommand === undefined) createVersion(current);
      nodeCommand = command;
      const env = { ...command.env, ...checkedEnvironment };
      return adaptFurther(number, withVersion({ ...command, env }, current));
    },
  };
}

/** @returns why the version cannot be used, or null if a node starts with it */
async function runTrial(
  nodeCommand: Command,
  folder: string,
  isOutdated: () => boolean,
): Promise<string | null> {
  const { program, args, env } = withVersion(nodeCommand, folder);
  const main = JSON.stringify(pathToFileURL(args.at(-1) ?? ""));
  const logFile = join(folder, "trial.log");
  const trial = await run({
    program,
    args: [
      ...args.slice(0, -1),
      "-e",
      `import(${main}).then(() => process.exit(${startedExitCode}))`,
    ],
    env: {
      ...env,
      DATA_DIR: join(folder, "data"),
      DSTACK_SIMULATOR_ENDPOINT: join(folder, "none.sock"),
      HTTP_PORT: String(await findFreePort()),
      HEALTH_FILE: "",
      LOG_DIR: "",
    },
    logFile,
  });
  await pollUntil(() => trial.exitStatus() !== null || isOutdated(), trialMsMax);
  const exitStatus = trial.exitStatus();
  // Its whole process group, because the node's checks load the service in a further process.
  if (exitStatus === null) process.kill(-trial.identity.pid, "SIGKILL");
  await trial.exited;
  if (exitStatus === null)
    return `the new one has not loaded within ${trialMsMax / 1_000} s; save again to retry`;
  if (exitStatus.code === startedExitCode) return null;
  if (exitStatus.code === 0) return "the new one exits or waits forever while it loads";
  const summary = `a trial of the new one ${describeExit(exitStatus)}:`;
  return [summary, ...lastLines(logFile)].join("\n  ");
}

async function findFreePort(): Promise<number> {
  const server = createServer().listen(0, host);
  await once(server, "listening");
  const { port } = server.address() as AddressInfo;
  await once(server.close(), "close");
  return port;
}

function createVersion(folder: string): string {
  rmSync(folder, { recursive: true, force: true });
  mkdirSync(folder, { recursive: true });
  return folder;
}

function withVersion(command: Command, folder: string): Command {
  return {
    ...command,
    // The preload comes before the program's own file, which is the last argument.
    args: command.args.toSpliced(-1, 0, "--import", preload),
    env: { ...command.env, DSTACK_CLUSTER_SOURCES: folder },
  };
}
