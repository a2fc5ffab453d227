/** `deployment`: shows and changes the containers that run on a cluster's members. `run IMAGE` starts a deployment. */
import { RefusedError } from "../../../node/client/index.ts";
import { indentFurtherLines } from "../../../node/src/runtime/lib/printable.ts";
import { getNamedMembers } from "../../clusterAccess/options.ts";
import { exitCodes, type Result, UsageError } from "../../lib/command.ts";
import { readMemberNames } from "../../lib/memberNames.ts";
import { stopRequested } from "../../lib/stopRequested.ts";
import { printError, printLine } from "../../lib/terminal.ts";
import {
  findLocalDefaults,
  loadTrust,
  resolveTarget,
  resolveVerifyTarget,
} from "../../verify/findTarget.ts";
import { formatSteps, withSignerNames } from "../../verify/receipts/report.ts";
import { readAgreedRoster } from "../../verify/receipts/roster.ts";
import { loadAttestationPolicy } from "../../verify/verify.ts";
import { applyRequests, formatKeptSettings, type Outcome } from "./apply.ts";
import { followBook } from "./book.ts";
import {
  type DeployImageOptions,
  parseDeploymentOptions,
  parseImageOptions,
  type Task,
} from "./cli.ts";
import { findServiceName } from "./compose/holders.ts";
import { formatDiff } from "./diff.ts";
import { verifyDeployment } from "./evidence.ts";
import { follow, formatLogs } from "./followLogs.ts";
import { forward } from "./forward.ts";
import { type Cluster, type OpenClusterOptions, openCluster } from "./open.ts";
import { prepareRequests } from "./prepare.ts";
import { removeDeployment, removeVolumes } from "./remove.ts";
import { rollBack } from "./rollBack.ts";
import { formatDeployment, formatDeploymentList, formatPlacementPlan, showEvents } from "./show.ts";
import { type DeploymentRequest, parseDeploymentRequests } from "./specOptions.ts";
import { showMembers, showStats, showVersions, showVolumes } from "./tables.ts";
import { fetchDeployment, formatAdvice, waitUntilHealthy } from "./wait.ts";

type CommandOutput = Pick<Result, "document" | "text" | "ongoingWork"> & {
  readonly exitCode?: number;
};

export async function main(args: readonly string[]): Promise<Result> {
  const { task, ...clusterOptions } = parseDeploymentOptions(args);
  return { exitCode: exitCodes.success, ...(await withPlainErrors(runTask(clusterOptions, task))) };
}

/** Executes the command `run IMAGE`. */
export async function deployImage(args: readonly string[]): Promise<Result> {
  const options = parseImageOptions(args);
  const deployments = await parseDeploymentRequests(options.image, options);
  const cluster = await openCluster(options);
  const outputs = await withPlainErrors(deploy(cluster, deployments, options));
  const failure = outputs.find(({ exitCode }) => exitCode !== undefined);
  const merged = mergeOutputs(deployments, outputs);
  return { exitCode: exitCodes.success, ...merged, ...failure, text: merged.text ?? "" };
}

async function deploy(
  cluster: Cluster,
  deployments: readonly DeploymentRequest[],
  { timeout, adopt }: DeployImageOptions,
): Promise<readonly CommandOutput[]> {
  const requests = await prepareRequests(cluster, deployments, { adopt, log: printError });
  const waitOptions = { timeoutMs: timeout * 1_000, log: printError };
  const outcomes = await applyRequests(cluster, requests, waitOptions);
  return Promise.all(outcomes.map((outcome) => formatOutcome(cluster, outcome)));
}

/** For a Compose project the JSON output is always a list, even if the project has only one service. */
function mergeOutputs(
  deployments: readonly DeploymentRequest[],
  outputs: readonly CommandOutput[],
): CommandOutput {
  const [first] = outputs;
  if (first !== undefined && deployments[0]?.compose === undefined) return first;
  return {
    document: { deployments: outputs.map(({ document }) => document) },
    text: outputs.map(({ text }) => text).join("\n\n"),
  };
}

async function dryRun(cluster: Cluster, task: Extract<Task, { kind: "plan" | "diff" }>) {
  const deployments = await parseDeploymentRequests(task.image, task.specOptions);
  const { adopt } = task.specOptions;
  const requests = await prepareRequests(cluster, deployments, { adopt, log: printError });
  const outputs: CommandOutput[] = [];
  for (const { name, fullSpec: body, kept, changes } of requests) {
    const text = formatDiff(name, changes);
    if (task.kind === "diff") outputs.push({ document: { name, changes }, text });
    else {
      printError(text);
      if (kept.length > 0) printError(formatKeptSettings(name, kept));
      const plan = await cluster.call("POST /api/v1/deployments/:name/plan", {
        params: { name },
        body,
      });
      const heading = requests.length > 1 ? `${name}\n` : "";
      outputs.push({
        document: plan,
        text: heading + formatPlacementPlan(plan, await cluster.names()),
      });
    }
  }
  const differs = task.kind === "diff" && requests.some(({ changes }) => changes?.length !== 0);
  return {
    ...mergeOutputs(requests, outputs),
    exitCode: differs ? exitCodes.failure : exitCodes.success,
  };
}

async function showLogs(
  cluster: Cluster,
  task: Extract<Task, { kind: "logs" }>,
): Promise<CommandOutput> {
  const { name, tail, replica } = task;
  await requireDeployment(cluster, name);
  const query = new URLSearchParams({ tail: `${tail}`, ...(replica && { replica }) });
  const path = `/api/v1/deployments/${encodeURIComponent(name)}`;
  if (task.follow === true) {
    // This request fails if the replica is unknown. Without it, an unknown replica would look like one that has exited.
    if (replica !== undefined) await cluster.text(`${path}/output?${query}`);
    const following = follow(cluster, { ...task, print: printLine, warn: printError });
    return { document: { name }, ongoingWork: Promise.race([following, stopRequested()]) };
  }
  const text = await cluster.text(`${path}/logs?${query}`);
  return { document: { logs: text }, text: formatLogs(text) };
}

/**
 * Call this first where a missing deployment would otherwise give a confusing error.
 * @throws RefusedError
 */
async function requireDeployment({ call }: Cluster, name: string): Promise<void> {
  await call("GET /api/v1/deployments/:name", { params: { name }, consistency: "local" });
}

/** Rethrows a refusal with only its human-readable detail, and with a command in place of a route. */
function withPlainErrors<Value>(work: Promise<Value>): Promise<Value> {
  return work.catch((error: unknown) => {
    if (!(error instanceof RefusedError)) throw error;
    const detail = indentFurtherLines(error.problem.detail ?? error.message);
    const message = detail.replace("GET /api/v1/deployments lists", "`deployment list` lists");
    throw new Error(message, { cause: error });
  });
}

async function runTask(clusterOptions: OpenClusterOptions, given: Task): Promise<CommandOutput> {
  if (given.kind === "book") return followBook(clusterOptions, given);
  const cluster = await openCluster(clusterOptions);
  const task =
    "name" in given ? { ...given, name: await findServiceName(cluster, given.name) } : given;
  const { call } = cluster;
  switch (task.kind) {
    case "list": {
      const deployments = await call("GET /api/v1/deployments");
      return { document: { deployments }, text: formatDeploymentList(deployments) };
    }
    case "show": {
      const shown = await fetchDeployment(cluster, task.name);
      return { document: shown, text: formatDeployment(shown, await cluster.names()) };
    }
    case "events":
      return showEvents(cluster, task.name);
    case "members":
      return showMembers(cluster);
    case "volumes":
      return showVolumes(cluster);
    case "versions":
      return showVersions(cluster, task.name);
    case "stats":
      await requireDeployment(cluster, task.name);
      return showStats(cluster, task.name);
    case "logs":
      return showLogs(cluster, task);
    case "forward":
      return forward(cluster, task);
    case "rollback":
      printError(await rollBack(cluster, task));
      return waitForDeployment(cluster, task.name, task.timeout);
    case "scale": {
      const { name, replicas, timeout } = task;
      await call("PATCH /api/v1/deployments/:name", { params: { name }, body: { replicas } });
      return waitForDeployment(cluster, name, timeout);
    }
    case "plan":
    case "diff":
      return dryRun(cluster, task);
    case "remove":
      return removeDeployment(cluster, task);
    case "remove-volume":
      return removeVolumes(cluster, task);
    case "evidence":
      await requireDeployment(cluster, task.name);
      return showEvidence(cluster, clusterOptions, task);
    default:
      return task satisfies never;
  }
}

async function waitForDeployment(
  cluster: Cluster,
  name: string,
  timeout: number,
): Promise<CommandOutput> {
  const waitOptions = { timeoutMs: timeout * 1_000, log: printError };
  return formatOutcome(cluster, await waitUntilHealthy(cluster, name, waitOptions));
}

async function formatOutcome(
  cluster: Cluster,
  { shown, problem }: Outcome,
): Promise<CommandOutput> {
  const text = formatDeployment(shown, await cluster.names());
  if (problem === null) return { document: shown, text };
  const error = `${shown.name}: ${problem}\n${formatAdvice(shown)}`;
  return {
    exitCode: exitCodes.failure,
    document: { error, deployment: shown },
    text,
  };
}

async function showEvidence(
  cluster: Cluster,
  clusterOptions: OpenClusterOptions,
  { name, policy: attestationOptions }: Extract<Task, { kind: "evidence" }>,
): Promise<CommandOutput> {
  const { rpc, contract, dataDir, compose } = clusterOptions;
  const members = getNamedMembers(clusterOptions);
  const options = await resolveTarget({
    ...attestationOptions,
    rpc: rpc === undefined ? [] : [rpc],
    dataDir,
    compose,
    quorum: false,
    verbose: false,
    ...(members !== undefined && { cluster: members }),
    ...(contract !== undefined && { contract }),
  });
  const localDefaults = await findLocalDefaults(options);
  const location = await resolveVerifyTarget(options, localDefaults);
  if (!location.pinned) {
    const advice = `expected --contract; the node reports ${location.contract}, but a man in the middle could forge that`;
    throw new UsageError(advice);
  }
  const [chain] = location.endpoints;
  if (chain === undefined)
    throw new UsageError("expected --rpc, the RPC URL of the contract's chain");
  const policy = await loadAttestationPolicy(options, location, loadTrust(options, localDefaults));
  const blockNumber = Number(policy.cluster.block.number);
  const roster = await readAgreedRoster(location.endpoints, location.contract, blockNumber);
  const names = await readMemberNames(chain, location.contract, policy.cluster);
  const steps = await verifyDeployment(cluster, name, { ...policy, roster, names });
  const holds = steps.every(({ result }) => result !== "failed");
  const verdict = holds
    ? `${name} matches its specification: the number of containers, the image and the settings.`
    : `${name} could not be verified against its specification.`;
  return {
    exitCode: holds ? exitCodes.success : exitCodes.failure,
    document: { holds, steps },
    text: [...formatSteps(withSignerNames(steps, names)), "", verdict].join("\n"),
  };
}
