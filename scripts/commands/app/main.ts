/** `app`: runs a program beside the local cluster, behind a sidecar with a simulated identity of its own. */
import { once } from "node:events";
import type { AddressInfo } from "node:net";
import { createLayout, type Layout } from "../../clusterAccess/layout.ts";
import { host } from "../../clusterAccess/ports.ts";
import {
  formatCommand,
  formatDataDirOption,
  requireRunningRecord,
  stopCommand,
} from "../../clusterAccess/runningCluster.ts";
import { exitCodes, type Result } from "../../lib/command.ts";
import { describeError } from "../../lib/failure.ts";
import { shellWord } from "../../lib/shellWord.ts";
import { stopRequested } from "../../lib/stopRequested.ts";
import { printError } from "../../lib/terminal.ts";
import { type AppAgent, startAppAgent } from "../../local/app/agent.ts";
import { grantRoles } from "../../local/app/grantRoles.ts";
import { runProgram } from "../../local/app/runProgram.ts";
import { openSidecar } from "../../operations/connect/sidecar.ts";
import { createMemberVerifier } from "../../operations/connect/verified.ts";
import { localVerifyOptions } from "../shared/verifyOptions.ts";
import { type AppOptions, parseAppOptions } from "./cli.ts";

/** Local nodes read the contract twice a second. */
const retryMs = 500;

export async function main(args: readonly string[]): Promise<Result> {
  const options = parseAppOptions(args);
  requireTls(createLayout(options.dataDir));
  const agent = await startAppAgent(options.name);
  const url = await Promise.race([signIn(options, agent), waitForInterrupt()]);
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
    return { exitCode: await runProgram(options.program, variables), document };
  }
  const lines = Object.entries(variables).map(
    ([name, value]) => `export ${name}=${shellWord(value)}`,
  );
  const text = [...lines, "# Press Ctrl-C to stop."].join("\n");
  return { exitCode: exitCodes.success, document, text, ongoingWork: stopRequested() };
}

/** @returns the sidecar's URL */
async function signIn(
  { dataDir, roles, namespace, port }: AppOptions,
  agent: AppAgent,
): Promise<string> {
  const layout = createLayout(dataDir);
  await grantRoles(layout, agent.user, roles);
  const { server } = await openSidecar({
    port,
    agent: agent.socket,
    verify: createMemberVerifier({ ...localVerifyOptions(), dataDir, quorum: true }),
    formatOwnerOptions: () => formatDataDirOption(layout),
    report: printError,
    roles,
    namespace,
    times: { retryMs },
  });
  return `http://${host}:${(server.address() as AddressInfo).port}`;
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
