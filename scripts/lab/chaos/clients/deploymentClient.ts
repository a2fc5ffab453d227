/** Deploys a service on the members and keeps sending it requests. If one replica fails, the client tries the next. */
import { setTimeout as delay } from "node:timers/promises";
import { z } from "zod";
import { pollUntil } from "../../../lib/wait.ts";
import type { NodeUnderTest, Workloads } from "../../clusterUnderTest.ts";
import type { DeploymentHistory } from "../judge/deploymentHistory.ts";
import type { HealthCheck } from "../observe/health.ts";
import { type Call, call, type Reply } from "./call.ts";

export type DeploymentClient = HealthCheck & {
  /**
   * Call this once the clients have stopped. It waits until all replicas are healthy, and then removes the deployment.
   */
  settled(): Promise<DeploymentHistory>;
};

type Options = {
  readonly nodes: readonly NodeUnderTest[];
  readonly workloads: Workloads;
  readonly nowNs: () => number;
  readonly signal: AbortSignal;
};

const desiredReplicas = 2;
const port = 8_000;
const pollIntervalMs = 100;
const timeoutMs = 1_000;
const settledWithinMs = 120_000;
const program = `require("http").createServer((_, response) => response.end("{}")).listen(${port})`;
const deploymentSchema = z.object({
  healthy: z.number(),
  urls: z.array(z.string()),
  replicas: z.array(z.unknown()),
});

export function startDeploymentClient(options: Options): DeploymentClient {
  const { nodes, workloads } = options;
  const path = `/api/v1/deployments/${workloads.name}`;
  const fetchDeployment = async () => {
    const reply = await callWithFailover(nodes, { method: "GET", path, body: null });
    return reply?.outcome === "ok" ? (deploymentSchema.safeParse(reply.body).data ?? null) : null;
  };
  const isComplete = async () => {
    const deployment = await fetchDeployment();
    return (
      deployment?.healthy === desiredReplicas && deployment.replicas.length === desiredReplicas
    );
  };
  const requests = pollReplicas(options, fetchDeployment);
  const deployed = deploy(options);
  return {
    becomesHealthy: (withinMs) => pollUntil(isComplete, withinMs),
    async describeProblem() {
      const deployment = await fetchDeployment();
      return deployment === null
        ? "no member reports the deployment"
        : `${deployment.healthy} of ${desiredReplicas} replicas are healthy, ${deployment.replicas.length} are known`;
    },
    async settled() {
      const unacceptedRequests = new Set<DeploymentHistory["unacceptedRequests"][number]>([
        "removal",
      ]);
      if (!(await deployed)) unacceptedRequests.add("deployment");
      await pollUntil(isComplete, settledWithinMs);
      const running = (await workloads.listRunningContainers()).length;
      const tryRemove = async () => {
        const reply = await callWithFailover(nodes, { method: "DELETE", path, body: null });
        if (reply !== null) unacceptedRequests.delete("removal");
        return (await workloads.listAllContainers()).length === 0;
      };
      await pollUntil(tryRemove, settledWithinMs);
      const leftoverContainers = await workloads.listAllContainers();
      // The response to the removal may have been lost: a service that ran and is gone was removed.
      if (running > 0 && leftoverContainers.length === 0) unacceptedRequests.delete("removal");
      return {
        desiredReplicas,
        requests: await requests,
        running,
        leftoverContainers,
        unacceptedRequests: [...unacceptedRequests],
      };
    },
  };
}

/**
 * Retries until a member accepts the deployment, because there may be no leader even before the first fault.
 * @returns whether a member accepted it
 */
async function deploy({ nodes, workloads, signal }: Options): Promise<boolean> {
  const spec = {
    name: workloads.name,
    image: workloads.image,
    replicas: desiredReplicas,
    ports: [{ port }],
    command: ["node", "--eval", program],
    resources: { cpu: 0.1, memoryMb: 128 },
    health: { kind: "http", port, everyMs: 500 },
  };
  const request = { method: "POST", path: "/deploy", body: JSON.stringify(spec) } as const;
  while (!signal.aborted) {
    if ((await callWithFailover(nodes, request)) !== null) return true;
    await delay(pollIntervalMs);
  }
  return false;
}

type FetchDeployment = () => Promise<z.output<typeof deploymentSchema> | null>;

async function pollReplicas(
  { nowNs, signal }: Options,
  fetchDeployment: FetchDeployment,
): Promise<DeploymentHistory["requests"]> {
  const requests: { atNs: number; answered: boolean }[] = [];
  let urls: readonly string[] = [];
  while (!signal.aborted) {
    const atNs = nowNs();
    const firstResponder = await findRespondingReplica(urls);
    // If no replica responds, fetch the replicas' current URLs.
    if (firstResponder === null) urls = (await fetchDeployment())?.urls ?? urls;
    const answered = firstResponder ?? (await findRespondingReplica(urls));
    // Requests count only from the first response on, because the service has not started before then.
    if (answered !== null || requests.length > 0)
      requests.push({ atNs, answered: answered !== null });
    await delay(pollIntervalMs, undefined, { signal }).catch(() => undefined);
  }
  return requests;
}

async function findRespondingReplica(urls: readonly string[]): Promise<string | null> {
  for (const url of urls) {
    const reply = await call({ url, method: "GET", headers: {}, body: null, timeoutMs });
    if (reply.outcome === "ok") return url;
  }
  return null;
}

type FailoverCall = Pick<Call, "method" | "body"> & { readonly path: string };

/** @returns the first successful response; null: all nodes failed */
async function callWithFailover(
  nodes: readonly NodeUnderTest[],
  request: FailoverCall,
): Promise<Reply | null> {
  const headers = { "content-type": "application/json" };
  for (const { url } of nodes) {
    const reply = await call({
      ...request,
      url: url + request.path,
      headers,
      timeoutMs: 2 * timeoutMs,
    });
    if (reply.outcome === "ok") return reply;
  }
  return null;
}
