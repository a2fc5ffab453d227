/** Sends prepared deployments to the members, in the order that `depends_on` gives, and waits for them. */
import { formatDiff } from "./diff.ts";
import type { Cluster } from "./open.ts";
import type { BuiltRequest } from "./request.ts";
import {
  type DeploymentView,
  isDone,
  type WaitOptions,
  waitUntilGone,
  waitUntilHealthy,
} from "./wait.ts";

export type Outcome = { readonly shown: DeploymentView; readonly problem: string | null };
type Members = Pick<Cluster, "call" | "names" | "text">;

/**
 * As under Compose, a new service starts as soon as its `depends_on` holds, because one service's health may depend on
 * a later one. An update has to be healthy before the next service changes, so that a bad file stops early. So does
 * every service of a project in JSON, because scripts written for version 0.2.0 can rely on that.
 *
 * @returns the outcome of each deployment; or, if one fails before all are sent, only that one
 */
export async function applyRequests(
  cluster: Members,
  requests: readonly BuiltRequest[],
  options: WaitOptions,
): Promise<readonly Outcome[]> {
  const printed = new Set<string>();
  function waitFor(name: string, condition?: WaitOptions["condition"]): Promise<Outcome> {
    // A service is waited for several times, and each wait begins by reporting its state.
    const log = (line: string) => {
      const event = `${name}: ${line.replace(/^\[.*?\] /, "")}`;
      if (!printed.has(event)) options.log(line.replace(/^\[.*?\] /, `$&${name} `));
      printed.add(event);
    };
    const waitOptions = { ...options, ...(requests.length > 1 && { log }) };
    return waitUntilHealthy(cluster, name, { ...waitOptions, ...(condition && { condition }) });
  }

  for (const [index, request] of requests.entries()) {
    const previous = requests[index - 1];
    const isInTurn = previous?.changes?.length || previous?.compose?.isJson;
    const waits = [
      ...listDependencies(request, requests),
      ...(isInTurn ? [{ name: previous.name, condition: undefined, isRequired: true }] : []),
    ];
    for (const { name, condition, isRequired } of waits) {
      const outcome = await waitFor(name, condition);
      if (outcome.problem === null) continue;
      if (!isRequired) {
        options.log(`${request.name} starts without ${name}, which is not required.`);
        continue;
      }
      const skippedNames = requests.slice(index).map((skipped) => skipped.name);
      options.log(`Not updated: ${skippedNames.join(", ")}.`);
      return [outcome];
    }
    await send(cluster, request, options);
  }
  return Promise.all(requests.map(({ name }) => waitFor(name)));
}

/** With --name, the other services are not among the requests, and are not waited for. */
function listDependencies({ compose }: BuiltRequest, requests: readonly BuiltRequest[]) {
  return (compose?.service.dependencies ?? []).flatMap(({ name: service, ...rest }) => {
    const request = requests.find((other) => other.compose?.service.name === service);
    return request === undefined ? [] : { name: request.name, ...rest };
  });
}

async function send(cluster: Members, request: BuiltRequest, options: WaitOptions): Promise<void> {
  const { name, body, fullSpec, kept, changes, compose, current, hasTagMoved } = request;
  const { log } = options;
  if (changes !== null) log(formatDiff(name, changes));
  if (kept.length > 0) log(formatKeptSettings(name, kept));
  const query = hasTagMoved ? ({ query: { resolve: "true" } } as const) : {};
  if (compose === undefined || current === null) {
    await cluster.call("POST /deploy", { body: { ...body, name }, ...query });
    return;
  }
  if (changes?.length === 0) await clearFailedReplicas(cluster, current, options);
  await cluster.call("PUT /api/v1/deployments/:name", {
    params: { name },
    body: fullSpec,
    ...query,
  });
}

/** Members do not restart a service without `restart`, so `run` does, as `docker compose up` would. */
async function clearFailedReplicas(
  cluster: Members,
  { name, spec, replicas }: DeploymentView,
  options: WaitOptions,
): Promise<void> {
  const exited = replicas.filter(({ wanted, state }) => wanted && state === "exited");
  if (spec.policy.restart === "always" || exited.length === 0) return;
  if (exited.every((replica) => isDone(replica, spec))) {
    options.log(`${name} is done, and does not run again until it changes or is removed.`);
  } else if (spec.policy.restart === "never") {
    options.log(`${name} has failed, and starts again.`);
    const body = { replicas: 0 };
    await cluster.call("PATCH /api/v1/deployments/:name", { params: { name }, body });
    await waitUntilGone(cluster, name, options.timeoutMs);
  }
}

export function formatKeptSettings(name: string, kept: readonly string[]): string {
  return `${name} already exists, and keeps its ${kept.join(", ")}.`;
}
