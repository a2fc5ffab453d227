/** Waits until a deployment runs as requested, and reports progress. */

import { setTimeout as pause } from "node:timers/promises";
import { indentFurtherLines } from "../../../node/src/runtime/lib/printable.ts";
import { elapsed } from "../../lib/elapsed.ts";
import type { NamesByWallet } from "../../lib/memberNames.ts";
import { setProgress } from "../../lib/progress.ts";
import type { Condition } from "./compose/schema.ts";
import { memberName } from "./memberName.ts";
import type { Cluster } from "./open.ts";

export type DeploymentView = Awaited<ReturnType<typeof fetchDeployment>>;
export type Replica = DeploymentView["replicas"][number];

/** @throws RefusedError if there is no deployment of that name */
export const fetchDeployment = ({ call }: Pick<Cluster, "call">, name: string) =>
  call("GET /api/v1/deployments/:name", { params: { name }, consistency: "linearizable" });

const pollIntervalMs = 500;
/** After this many failures of a replica, the command stops waiting. Members keep retrying. */
const restartsMax = 3;
/** A replica without a health check counts as healthy once it has run this long. */
const steadyMs = 3_000;
/** How long to wait for some member to resolve the image after other members have failed to. */
const resolvingMsMax = 15_000;
/** The reason that the cluster reports if no member was started with a container engine. Waiting does not help then. */
const noEngineReason = "no member can: it has no container engine (DOCKER_SOCKET)";

export type WaitOptions = {
  readonly timeoutMs: number;
  readonly log: (line: string) => void;
  /** Waits for what a Compose service's `depends_on` asks for instead. */
  readonly condition?: Condition;
};

/** @returns `shown`: the deployment's final state; `problem`: why it does not run as requested, or null if it does */
export async function waitUntilHealthy(
  cluster: Pick<Cluster, "call" | "names">,
  name: string,
  { timeoutMs, log, condition }: WaitOptions,
): Promise<{ readonly shown: DeploymentView; readonly problem: string | null }> {
  const startMs = performance.now();
  const names = await cluster.names();
  let previousLines: readonly string[] = [];
  let healthySinceMs: number | null = null;
  let lastReason: string | null = null;
  for (;;) {
    const shown = await fetchDeployment(cluster, name);
    const lines = formatProgress(shown, names);
    for (const line of lines) if (!previousLines.includes(line)) log(`${elapsed()} ${line}`);
    previousLines = lines;
    setProgress(`Waiting for the replicas of ${name}`);
    // Keep the last reason, because a replica briefly reports none while it is being restarted.
    lastReason = findReason(shown, names) ?? lastReason;
    const nowMs = performance.now();
    healthySinceMs = isRolledOut(shown) ? (healthySinceMs ?? nowMs) : null;
    const isSteady = hasHealthCheck(shown) || nowMs - (healthySinceMs ?? nowMs) >= steadyMs;
    if (condition !== undefined) {
      const result = checkCondition(shown, condition);
      if (result !== null) return { shown, ...result };
    } else if (healthySinceMs !== null && isSteady) return { shown, problem: null };
    const waitedMs = nowMs - startMs;
    const failure = findFailure(shown, waitedMs, names);
    if (failure !== null) return { shown, problem: failure };
    if (waitedMs > timeoutMs) {
      const explanation = lastReason ?? lines.at(-1) ?? "nothing is known of its replicas";
      const goal = condition === "service_completed_successfully" ? "done" : "healthy";
      return { shown, problem: `it is not ${goal} after ${timeoutMs / 1_000} s: ${explanation}` };
    }
    await pause(pollIntervalMs);
  }
}

/** @throws Error naming the members on which replicas are still running after the timeout */
export async function waitUntilGone(
  { text, names }: Pick<Cluster, "text" | "names">,
  name: string,
  timeoutMs: number,
): Promise<void> {
  const startMs = performance.now();
  for (;;) {
    const allReplicas = JSON.parse(await text("/containers?all=1")) as readonly Replica[];
    // Unreachable members stop their replicas when they are back.
    const remainingReplicas = allReplicas.filter(
      (replica) => replica.deployment === name && replica.state !== "lost",
    );
    if (remainingReplicas.length === 0) return;
    if (performance.now() - startMs > timeoutMs) {
      const memberNames = await names();
      const lines = remainingReplicas.map((replica) => formatReplica(replica, memberNames));
      throw new Error(
        `${name} is removed, but some replicas are still stopping: ${lines.join("; ")}`,
      );
    }
    await pause(pollIntervalMs);
  }
}

function hasHealthCheck({ spec, replicas, generation }: DeploymentView): boolean {
  if (spec.health?.kind !== "image") return spec.health !== null;
  return replicas.some((replica) => replica.generation === generation && replica.hasImageCheck);
}

/** @returns null while it is open whether the condition will hold */
function checkCondition(shown: DeploymentView, condition: Condition) {
  const { spec, replicas, generation } = shown;
  const current = replicas.filter((replica) => replica.wanted && replica.generation === generation);
  const holdsForAll = (holds: (replica: Replica) => boolean) =>
    current.length === spec.replicas && current.every(holds) ? { problem: null } : null;
  if (condition === "service_started") {
    // A replica is `starting` before its container exists, and until its first check.
    return holdsForAll(
      (replica) =>
        isHealthy(replica, spec) ||
        (replica.reason !== null && ["starting", "unhealthy"].includes(replica.state)),
    );
  }
  if (condition === "service_completed_successfully") {
    return holdsForAll((replica) => isDone(replica, spec));
  }
  if (current.some((replica) => isDone(replica, spec))) {
    return { problem: "it has ended, but another service waits for it with service_healthy" };
  }
  if (current.some(({ state }) => state === "healthy") && !hasHealthCheck(shown)) {
    return {
      problem:
        "another service waits for it with service_healthy, but neither the file nor its image has a " +
        "health check. Add a `healthcheck`, or use service_started",
    };
  }
  return holdsForAll(({ state }) => state === "healthy");
}

function isRolledOut({ spec, replicas, generation }: DeploymentView): boolean {
  const wanted = replicas.filter((replica) => replica.wanted);
  const areAllUpdated = wanted.every(
    (replica) => replica.generation === generation && isHealthy(replica, spec),
  );
  return areAllUpdated && wanted.length === spec.replicas;
}

const isHealthy = (replica: Replica, spec: DeploymentView["spec"]): boolean =>
  replica.state === "healthy" || isDone(replica, spec);

/** Why the deployment is not rolled out, if a reason has been reported. */
function findReason(
  { spec, replicas, generation, waiting }: DeploymentView,
  names: NamesByWallet,
): string | null {
  const unhealthy = replicas.find(
    (replica) =>
      replica.wanted &&
      replica.generation === generation &&
      replica.reason !== null &&
      !isHealthy(replica, spec),
  );
  return unhealthy === undefined ? waiting : formatReplica(unhealthy, names);
}

/** The replica exited with code 0, and its policy does not restart it. */
export function isDone(
  { state, exitCode }: Pick<Replica, "state" | "exitCode">,
  { policy }: Pick<DeploymentView["spec"], "policy">,
): boolean {
  return state === "exited" && exitCode === 0 && policy.restart !== "always";
}

function findFailure(
  { image, waiting, replicas, generation, spec }: DeploymentView,
  waitedMs: number,
  names: NamesByWallet,
): string | null {
  if (waiting === noEngineReason) return waiting;
  if (image === null && waiting !== null && waitedMs > resolvingMsMax) return waiting;
  const failed = replicas.find(
    (replica) =>
      replica.generation === generation &&
      replica.wanted &&
      replica.state === "exited" &&
      !isDone(replica, spec) &&
      (replica.restarts >= restartsMax || spec.policy.restart === "never"),
  );
  return failed === undefined ? null : formatReplica(failed, names);
}

const formatProgress = (
  { waiting, replicas }: DeploymentView,
  names: NamesByWallet,
): readonly string[] => [
  ...replicas.map((replica) => formatReplica(replica, names)),
  ...(waiting === null ? [] : [`waiting: ${indentFurtherLines(waiting)}`]),
];

function formatReplica({ id, state, reason, ...rest }: Replica, names: NamesByWallet): string {
  return `${id} at ${memberName(rest, names)}: ${reason === null ? state : `${state}, ${indentFurtherLines(reason)}`}`;
}

/** A replica in one of these states, and without an exit code, has a container that could not be created or started. */
const notStartedStates = ["pending", "pulling", "exited"];

/** Advice for the user if a deployment does not run as requested. */
export function formatAdvice({
  name,
  spec,
  replicas,
  formerImage,
  waiting,
}: DeploymentView): string {
  if (waiting === noEngineReason) {
    return (
      "It starts once a member has an engine: `DOCKER_SOCKET=/var/run/docker.sock npm start`, or " +
      `\`docker compose -f compose.yaml -f compose/workloads.yaml up\`. \`dstack-cluster deployment remove ${name}\` removes it.`
    );
  }
  const hasRun = replicas.some(
    ({ state, exitCode }) => exitCode !== null || !notStartedStates.includes(state),
  );
  const { restart } = spec.policy;
  const hasSucceeded = replicas.some(({ state, exitCode }) => state === "exited" && exitCode === 0);
  const retryNote = restart === "never" ? "It will not be restarted." : "Members keep retrying.";
  const command = (verb: string) => `\`dstack-cluster deployment ${verb} ${name}\``;
  return [
    restart === "always" && hasSucceeded
      ? `${retryNote} For a task that runs once, use \`--restart never\`.`
      : retryNote,
    ...(hasRun ? [`${command("logs")} shows its output.`] : []),
    "`run` it again to correct it,",
    ...(formerImage === null
      ? []
      : [`return to the previous version with ${command("rollback")},`]),
    `or remove it with ${command("remove")}.`,
  ].join(" ");
}
