/** `app`: runs a program beside the local cluster or a rehearsal, behind a sidecar with a simulated identity of its own. */
import { once } from "node:events";
import type { AddressInfo } from "node:net";
import { listRpcUrls } from "../../clusterAccess/addresses.ts";
import { createLayout, type Layout } from "../../clusterAccess/layout.ts";
import { host } from "../../clusterAccess/ports.ts";
import {
  formatCommand,
  formatDataDirOption,
  requireRunningRecord,
  stopCommand,
} from "../../clusterAccess/runningCluster.ts";
import { exitCodes, type Result, UsageError } from "../../lib/command.ts";
import { describeError } from "../../lib/failure.ts";
import { setProgress, stopProgress, withProgress } from "../../lib/progress.ts";
import { shellWord } from "../../lib/shellWord.ts";
import { stopRequested } from "../../lib/stopRequested.ts";
import { printError } from "../../lib/terminal.ts";
import { type AppAgent, startAppAgent } from "../../local/app/agent.ts";
import { grantIfUnlocked, grantRoles, inTurn } from "../../local/app/grantRoles.ts";
import { runProgram } from "../../local/app/runProgram.ts";
import { bootAppCvm } from "../../local/rehearsal/appCvm.ts";
import { readAppFile } from "../../local/rehearsal/appFile.ts";
import { startFileSidecar } from "../../local/rehearsal/appSidecar.ts";
import {
  fetchCluster,
  findRunningRehearsal,
  openChain,
  type RunningRehearsal,
} from "../../local/rehearsal/running.ts";
import { createStandingReader } from "../../operations/connect/obstacles.ts";
import { openSidecar } from "../../operations/connect/sidecar.ts";
import { createMemberVerifier } from "../../operations/connect/verified.ts";
import type { VerifyOptions } from "../../operations/verify/options.ts";
import { localVerifyOptions } from "../shared/verifyOptions.ts";
import { type AppOptions, parseAppOptions } from "./cli.ts";

type RunningApp = {
  readonly agent: AppAgent;
  /** The sidecar's URL. */
  readonly url: string;
  /** Rejects if a sidecar in another process ends. */
  readonly failure?: Promise<never>;
};

type Access = {
  readonly cluster: Partial<VerifyOptions>;
  /** The options with which the owner's commands reach the contract. */
  readonly ownerOptions: string;
  readonly isGranted: boolean;
};

/** Local nodes read the contract twice a second. */
const retryMs = 500;

export async function main(args: readonly string[]): Promise<Result> {
  const options = parseAppOptions(args);
  const rehearsal = options.dataDirIsDefault ? findRunningRehearsal() : null;
  const starting =
    rehearsal === null ? startLocally(options) : startInRehearsal(options, rehearsal);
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
    throw new UsageError(
      "--compose, --os-image and --machine need a rehearsal: run `npx dstack-cluster deploy --phala --rehearse --keep`, and use them in its workspace",
    );
  }
  const layout = createLayout(dataDir);
  requireTls(layout);
  setProgress("Starting the app's guest agent");
  const agent = await startAppAgent(name);
  setProgress("Granting the app's roles on the chain");
  await grantRoles(layout, agent.user, roles);
  const url = await signIn(options, agent, {
    cluster: { dataDir },
    ownerOptions: formatDataDirOption(layout),
    isGranted: true,
  });
  return { agent, url };
}

async function startInRehearsal(
  options: AppOptions,
  rehearsal: RunningRehearsal,
): Promise<RunningApp> {
  const { compose, roles, port } = options;
  const { rpc, root, basePort, workspace } = rehearsal;
  setProgress("Starting the app's CVM");
  if (compose !== undefined) {
    const file = readAppFile(compose, rehearsal, process.env);
    const agent = await bootAppCvm(rehearsal, { ...options, composeFile: file.text });
    // The sidecar's process prints what it waits for.
    stopProgress();
    return { agent, ...(await startFileSidecar(rehearsal, { file, agent, port })) };
  }
  const agent = await bootAppCvm(rehearsal, options);
  const { contract } = await fetchCluster(rehearsal);
  setProgress("Granting the app's roles on the chain");
  const missing = await inTurn(workspace, () =>
    grantIfUnlocked(openChain(rehearsal), { contract, user: agent.user, roles }),
  );
  const url = await signIn(options, agent, {
    cluster: { contract, root, rpc: listRpcUrls({ basePort, production: true }, "clients") },
    ownerOptions: ` --contract ${contract} --rpc ${rpc} --account operator`,
    isGranted: missing === null,
  });
  return { agent, url };
}

/** @returns the sidecar's URL */
async function signIn(
  { roles, namespace, port }: AppOptions,
  agent: AppAgent,
  { cluster, ownerOptions, isGranted }: Access,
): Promise<string> {
  const verifyOptions = { ...localVerifyOptions(), ...cluster, quorum: true };
  const opening = openSidecar({
    port,
    agent: agent.socket,
    verify: createMemberVerifier(verifyOptions),
    readStanding: createStandingReader(verifyOptions, agent.socket),
    formatOwnerOptions: () => ownerOptions,
    report: printError,
    ...(isGranted && { roles }),
    namespace,
    times: { retryMs },
  });
  const { server } = await withProgress("Verifying the members and signing in", opening);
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
