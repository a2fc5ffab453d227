/** `app`: runs a program beside the local cluster or a rehearsal, behind a sidecar with a simulated identity of its own. */
import { once } from "node:events";
import { createLayout, type Layout } from "../../clusterAccess/layout.ts";
import { requireFreeSidecarPort } from "../../clusterAccess/ports.ts";
import {
  formatCommand,
  formatDataDirOption,
  requireRunningRecord,
  stopCommand,
} from "../../clusterAccess/runningCluster.ts";
import { exitCodes, type Result, UsageError } from "../../lib/command.ts";
import { describeError } from "../../lib/failure.ts";
import { setProgress, stopProgress } from "../../lib/progress.ts";
import { shellWord } from "../../lib/shellWord.ts";
import { stopRequested } from "../../lib/stopRequested.ts";
import { printError } from "../../lib/terminal.ts";
import { findRunningRehearsal } from "../rehearsal/running.ts";
import { getAppUser, startAppAgent } from "./agent.ts";
import { type AppOptions, parseAppOptions } from "./cli.ts";
import { grantRoles } from "./grantRoles.ts";
import { runProgram } from "./runProgram.ts";
import type { RunningApp } from "./signIn.ts";

export async function main(args: readonly string[]): Promise<Result> {
  const options = parseAppOptions(args);
  const { port } = options;
  if (port !== 0) await requireFreeSidecarPort(port);
  const rehearsal = options.dataDirIsDefault ? findRunningRehearsal() : null;
  const starting =
    rehearsal === null
      ? startLocally(options)
      : import("./inRehearsal.ts").then(({ startInRehearsal }) =>
          startInRehearsal(options, rehearsal),
        );
  const { agent, url, failure } = await Promise.race([starting, waitForInterrupt()]);
  stopProgress();
  const { user, appId, socket } = agent;
  const variables = {
    ETCDCTL_API: "3",
    ETCDCTL_ENDPOINTS: url,
    ETCD_ENDPOINT: url,
    DSTACK_APP_ID: appId,
    DSTACK_SIMULATOR_ENDPOINT: socket,
  };
  const document = { url, user, appId, agent: socket };
  printError(`${options.name} is signed in at ${url}, as the workload ${user}.`);
  if (options.program.length > 0) {
    failure?.catch((error: unknown) => printError(`error: ${describeError(error)}`));
    return { exitCode: await runProgram(options.program, variables), document };
  }
  const lines = Object.entries(variables).map(
    ([name, value]) => `export ${name}=${shellWord(value)}`,
  );
  const text = [...lines, "# Press Ctrl-C to stop."].join("\n");
  const ongoingWork = Promise.race([stopRequested(), ...(failure ? [failure] : [])]);
  return { exitCode: exitCodes.success, document, text, ongoingWork };
}

async function startLocally(options: AppOptions): Promise<RunningApp> {
  const { name, dataDir, roles, compose, osImage, machine } = options;
  if ((compose ?? osImage ?? machine) !== undefined) {
    const remedy = options.dataDirIsDefault
      ? "run `npx dstack-cluster deploy --phala --rehearse --keep`, and use them in its workspace"
      : "leave out --data-dir and DSTACK_CLUSTER_DATA_DIR, which choose a local cluster";
    throw new UsageError(`--compose, --os-image and --machine need a rehearsal: ${remedy}`);
  }
  const layout = createLayout(dataDir);
  requireTls(layout);
  setProgress("Granting the app's roles on the chain");
  // First of all, so that the members read the grant while the agent and the sidecar are loaded.
  await grantRoles(layout, getAppUser(name), roles);
  setProgress("Starting the app's guest agent");
  const [agent, { signIn }] = await Promise.all([startAppAgent(name), import("./signIn.ts")]);
  const url = await signIn(options, agent, {
    cluster: { dataDir },
    ownerOptions: formatDataDirOption(layout),
    isGranted: true,
  });
  return { agent, url };
}

/** Without a handler, a signal would end the process before it has removed the agent's socket. */
async function waitForInterrupt(): Promise<never> {
  const signal = await Promise.race(
    ["SIGINT", "SIGTERM", "SIGHUP"].map((name) => once(process, name)),
  );
  throw new Error(`stopped by ${signal[0]} before the app was signed in`);
}

/** @throws Error that names the commands to run */
function requireTls(layout: Layout): void {
  const start = formatCommand("start --tls --detach", layout);
  let hasTls: boolean;
  try {
    hasTls = requireRunningRecord(layout).tls;
  } catch (cause) {
    throw new Error(`${describeError(cause)}. An app needs TLS, so run ${start}`, { cause });
  }
  if (hasTls) return;
  throw new Error(
    `an app signs in with a certificate, but the cluster runs without TLS: run ${stopCommand(layout)}, and then ${start}, which keeps its data`,
  );
}
