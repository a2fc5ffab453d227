/** Waits until a deployment runs as requested, and reports progress. */
import { setTimeout as pause } from "node:timers/promises";
import { elapsed } from "../../lib/elapsed.ts";
import type { NamesByWallet } from "../../lib/memberNames.ts";
import { memberName } from "./memberName.ts";
import type { Cluster } from "./open.ts";

export type DeploymentView = Awaited<ReturnType<typeof fetchDeployment>>;
export type Replica = DeploymentView["replicas"][number];

/** @throws RefusedError if there is none */
export const fetchDeployment = ({ call }: Pick<Cluster, "call">, name: string) =>
  call("GET /api/v1/deployments/:name", { params: { name }, consistency: "linearizable" });

const pollIntervalMs = 500;
/** After this many failures of a replica, the command stops waiting. Members go on trying. */
const restartsMax = 3;
/** A replica without a health check counts as healthy once it has run this long. */
const steadyMs = 3_000;
/** How long to wait for a member that knows the image, if others do not. */
const resolvingMsMax = 15_000;
/** The reason if no member was started with an engine. Waiting does not help then. */
const noEngine = "no member can: it has no container engine (DOCKER_SOCKET)";

/** @returns the final state; `problem`: why it does not run as requested; null: it does */
export async function waitUntilHealthy(
  cluster: Pick<Cluster, "call" | "names">,
  name: string,
  { timeoutMs, say }: { readonly timeoutMs: number; readonly say: (line: string) => void },
): Promise<{ readonly shown: DeploymentView; readonly problem: string | null }> {
  const startMs = performance.now();
  const names = await cluster.names();
  let before: readonly string[] = [];
  let healthySinceMs: number | null = null;
  let why: string | null = null;
  for (;;) {
    const shown = await fetchDeployment(cluster, name);
    const lines = formatProgress(shown, names);
    for (const line of lines) if (!before.includes(line)) say(`${elapsed()} ${line}`);
    before = lines;
    // A replica that is being restarted gives no reason for a moment.
    why = findReason(shown, names) ?? why;
    const nowMs = performance.now();
    healthySinceMs = isRolledOut(shown) ? (healthySinceMs ?? nowMs) : null;
    const isSteady = shown.spec.health !== null || nowMs - (healthySinceMs ?? nowMs) >= steadyMs;
    if (healthySinceMs !== null && isSteady) return { shown, problem: null };
    const waitedMs = nowMs - startMs;
    const failure = findFailure(shown, waitedMs, names);
    if (failure !== null) return { shown, problem: failure };
    if (waitedMs > timeoutMs) {
      const last = why ?? lines.at(-1) ?? "nothing is known of its replicas";
      return { shown, problem: `it is not healthy after ${timeoutMs / 1_000} s: ${last}` };
    }
    await pause(pollIntervalMs);
  }
}

/** @throws Error naming the members where some of it is left */
export async function waitUntilGone(
  { text, names }: Pick<Cluster, "text" | "names">,
  name: string,
  timeoutMs: number,
): Promise<void> {
  const startMs = performance.now();
  for (;;) {
    const all = JSON.parse(await text("/containers?all=1")) as readonly Replica[];
    // Unreachable members stop their replicas when they are back.
    const left = all.filter((replica) => replica.deployment === name && replica.state !== "lost");
    if (left.length === 0) return;
    if (performance.now() - startMs > timeoutMs) {
      const known = await names();
      const lines = left.map((replica) => formatReplica(replica, known));
      throw new Error(
        `${name} is removed, but some replicas are still stopping: ${lines.join("; ")}`,
      );
    }
    await pause(pollIntervalMs);
  }
}

function isRolledOut({ spec, replicas, generation }: DeploymentView): boolean {
  const wanted = replicas.filter((each) => each.wanted);
  const isNew = wanted.every((each) => each.generation === generation && isHealthy(each, spec));
  return isNew && wanted.length === spec.replicas;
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
  if (waiting === noEngine) return waiting;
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
  ...(waiting === null ? [] : [`waiting: ${waiting}`]),
];

function formatReplica({ id, state, reason, ...rest }: Replica, names: NamesByWallet): string {
  return `${id} at ${memberName(rest, names)}: ${reason === null ? state : `${state}, ${reason}`}`;
}

/** The states of a replica whose container could not be made or started, if it has no exit code. */
const neverRan = ["pending", "pulling", "exited"];

/** Advice for the user if a deployment does not run as requested. */
export function formatAdvice({
  name,
  spec,
  replicas,
  formerImage,
  waiting,
}: DeploymentView): string {
  if (waiting === noEngine) {
    return (
      "It starts once a member has an engine: `DOCKER_SOCKET=/var/run/docker.sock npm start`, or " +
      `\`docker compose -f compose.yaml -f compose/workloads.yaml up\`. \`dstack-cluster deployment remove ${name}\` takes it back.`
    );
  }
  const hasRun = replicas.some(
    ({ state, exitCode }) => exitCode !== null || !neverRan.includes(state),
  );
  const { restart } = spec.policy;
  const hasSucceeded = replicas.some(({ state, exitCode }) => state === "exited" && exitCode === 0);
  const retryNote = restart === "never" ? "Nothing starts it again." : "Members go on trying.";
  const command = (verb: string) => `\`dstack-cluster deployment ${verb} ${name}\``;
  return [
    restart === "always" && hasSucceeded
      ? `${retryNote} A task that runs once takes \`--restart never\`.`
      : retryNote,
    ...(hasRun ? [`${command("logs")} has what it printed.`] : []),
    "`run` it again to correct it,",
    ...(formerImage === null ? [] : [`go back to what ran before by ${command("rollback")},`]),
    `or end it by ${command("remove")}.`,
  ].join(" ");
}
