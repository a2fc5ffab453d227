/** Waits until a deployment runs as requested, and reports progress. */
import { setTimeout as pause } from "node:timers/promises";
import { elapsed } from "../../lib/elapsed.ts";
import type { NamesByWallet } from "../../lib/memberNames.ts";
import { memberName } from "./memberName.ts";
import type { Cluster } from "./open.ts";

export type Shown = Awaited<ReturnType<typeof deploymentOf>>;
export type Replica = Shown["replicas"][number];

/** @throws RefusedError if there is none */
export const deploymentOf = ({ call }: Pick<Cluster, "call">, name: string) =>
  call("GET /api/v1/deployments/:name", { params: { name }, consistency: "linearizable" });

const lookMs = 500;
/** After this many failures of a replica, the command stops waiting. Members go on trying. */
const restartsMax = 3;
/** A replica without a health check counts as well once it has run this long. */
const steadyMs = 3_000;
/** How long to wait for a member that knows the image, if others do not. */
const resolvingMsMax = 15_000;
/** The reason if no member was started with an engine. Waiting does not help then. */
const noEngine = "no member can: it has no container engine (DOCKER_SOCKET)";

/** @returns the final state; `problem`: why it does not run as requested; null: it does */
export async function untilHealthy(
  cluster: Pick<Cluster, "call" | "names">,
  name: string,
  { timeoutMs, say }: { readonly timeoutMs: number; readonly say: (line: string) => void },
): Promise<{ readonly shown: Shown; readonly problem: string | null }> {
  const beganMs = performance.now();
  const names = await cluster.names();
  let before: readonly string[] = [];
  let wellSinceMs: number | null = null;
  let why: string | null = null;
  for (;;) {
    const shown = await deploymentOf(cluster, name);
    const lines = linesOf(shown, names);
    for (const line of lines) if (!before.includes(line)) say(`${elapsed()} ${line}`);
    before = lines;
    // A replica that is being restarted gives no reason for a moment.
    why = whyOf(shown, names) ?? why;
    const nowMs = performance.now();
    wellSinceMs = isAsWanted(shown) ? (wellSinceMs ?? nowMs) : null;
    const isSteady = shown.spec.health !== null || nowMs - (wellSinceMs ?? nowMs) >= steadyMs;
    if (wellSinceMs !== null && isSteady) return { shown, problem: null };
    const waitedMs = nowMs - beganMs;
    const failure = failureOf(shown, waitedMs, names);
    if (failure !== null) return { shown, problem: failure };
    if (waitedMs > timeoutMs) {
      const last = why ?? lines.at(-1) ?? "nothing is known of its replicas";
      return { shown, problem: `it is not healthy after ${timeoutMs / 1_000} s: ${last}` };
    }
    await pause(lookMs);
  }
}

/** @throws Error naming the members where some of it is left */
export async function untilGone(
  { text, names }: Pick<Cluster, "text" | "names">,
  name: string,
  timeoutMs: number,
): Promise<void> {
  const beganMs = performance.now();
  for (;;) {
    const all = JSON.parse(await text("/containers?all=1")) as readonly Replica[];
    // Members that are away end their replicas when they are back.
    const left = all.filter((replica) => replica.deployment === name && replica.state !== "lost");
    if (left.length === 0) return;
    if (performance.now() - beganMs > timeoutMs) {
      const known = await names();
      const lines = left.map((replica) => lineOf(replica, known));
      throw new Error(`${name} is removed, and still ends: ${lines.join("; ")}`);
    }
    await pause(lookMs);
  }
}

function isAsWanted({ spec, replicas, generation }: Shown): boolean {
  const wanted = replicas.filter((each) => each.wanted);
  const isNew = wanted.every((each) => each.generation === generation && isWell(each, spec));
  return isNew && wanted.length === spec.replicas;
}

const isWell = (replica: Replica, spec: Shown["spec"]): boolean =>
  replica.state === "healthy" || isDone(replica, spec);

/** Why it is not as wanted, if anybody has given a reason. */
function whyOf(
  { spec, replicas, generation, waiting }: Shown,
  names: NamesByWallet,
): string | null {
  const ailing = replicas.find(
    (replica) =>
      replica.wanted &&
      replica.generation === generation &&
      replica.reason !== null &&
      !isWell(replica, spec),
  );
  return ailing === undefined ? waiting : lineOf(ailing, names);
}

/** The replica ended well, and its policy does not restart it. */
export function isDone(
  { state, exitCode }: Pick<Replica, "state" | "exitCode">,
  { policy }: Pick<Shown["spec"], "policy">,
): boolean {
  return state === "exited" && exitCode === 0 && policy.restart !== "always";
}

function failureOf(
  { image, waiting, replicas, generation, spec }: Shown,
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
  return failed === undefined ? null : lineOf(failed, names);
}

const linesOf = ({ waiting, replicas }: Shown, names: NamesByWallet): readonly string[] => [
  ...replicas.map((replica) => lineOf(replica, names)),
  ...(waiting === null ? [] : [`waiting: ${waiting}`]),
];

function lineOf({ id, state, reason, ...rest }: Replica, names: NamesByWallet): string {
  return `${id} at ${memberName(rest, names)}: ${reason === null ? state : `${state}, ${reason}`}`;
}

/** The states of a replica whose container could not be made or started, if it has no exit code. */
const neverRan = ["pending", "pulling", "exited"];

/** Advice for the user if a deployment does not run as requested. */
export function adviceFor({ name, spec, replicas, formerImage, waiting }: Shown): string {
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
  const hasEndedWell = replicas.some(({ state, exitCode }) => state === "exited" && exitCode === 0);
  const goesOn = restart === "never" ? "Nothing starts it again." : "Members go on trying.";
  const way = (verb: string) => `\`dstack-cluster deployment ${verb} ${name}\``;
  return [
    restart === "always" && hasEndedWell
      ? `${goesOn} A task that runs once takes \`--restart never\`.`
      : goesOn,
    ...(hasRun ? [`${way("logs")} has what it printed.`] : []),
    "`run` it again to correct it,",
    ...(formerImage === null ? [] : [`go back to what ran before by ${way("rollback")},`]),
    `or end it by ${way("remove")}.`,
  ].join(" ");
}
