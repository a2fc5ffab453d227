/** Has members run a service, and keeps asking it as clients do: if one replica fails, they try the next. */
import { setTimeout as delay } from "node:timers/promises";
import { z } from "zod";
import { becomes } from "../../../lib/wait.ts";
import type { SubjectNode, Workloads } from "../../subject.ts";
import type { DeploymentHistory } from "../judge/deploymentHistory.ts";
import type { Wellness } from "../observe/wellness.ts";
import { type Call, call, type Reply } from "./call.ts";

export type DeploymentClient = Wellness & {
  /** Call this once the clients are silent. It waits until the request is met, and removes the deployment. */
  settled(): Promise<DeploymentHistory>;
};

type Options = {
  readonly nodes: readonly SubjectNode[];
  readonly workloads: Workloads;
  readonly nowNs: () => number;
  readonly signal: AbortSignal;
};

const wanted = 2;
const port = 8_000;
const everyMs = 100;
const timeoutMs = 1_000;
const settledWithinMs = 120_000;
const program = `require("http").createServer((_, answer) => answer.end("{}")).listen(${port})`;
const seen = z.object({
  healthy: z.number(),
  urls: z.array(z.string()),
  replicas: z.array(z.unknown()),
});

export function startDeploymentClient(options: Options): DeploymentClient {
  const { nodes, workloads } = options;
  const path = `/api/v1/deployments/${workloads.name}`;
  const look = async () => {
    const reply = await askAny(nodes, { method: "GET", path, body: null });
    return reply?.outcome === "ok" ? (seen.safeParse(reply.body).data ?? null) : null;
  };
  const isWhole = async () => {
    const deployment = await look();
    return deployment?.healthy === wanted && deployment.replicas.length === wanted;
  };
  const requests = askOn(options, look);
  const deployed = deploy(options);
  return {
    becomesWell: (withinMs) => becomes(isWhole, withinMs),
    async why() {
      const deployment = await look();
      return deployment === null
        ? "nobody tells of its deployment"
        : `${deployment.healthy} of ${wanted} replicas are healthy, ${deployment.replicas.length} are known`;
    },
    async settled() {
      const unasked = new Set<DeploymentHistory["unasked"][number]>(["removal"]);
      if (!(await deployed)) unasked.add("deployment");
      await becomes(isWhole, settledWithinMs);
      const running = (await workloads.containers()).length;
      const isGone = async () => {
        const reply = await askAny(nodes, { method: "DELETE", path, body: null });
        if (reply !== null) unasked.delete("removal");
        return (await workloads.left()).length === 0;
      };
      await becomes(isGone, settledWithinMs);
      const left = await workloads.left();
      // The removal's answer may have been lost: a service that ran and is gone was removed.
      if (running > 0 && left.length === 0) unasked.delete("removal");
      return { wanted, requests: await requests, running, left, unasked: [...unasked] };
    },
  };
}

/** Tries until a member accepts it: before the first fault, a leader may be away as well. @returns whether one did */
async function deploy({ nodes, workloads, signal }: Options): Promise<boolean> {
  const spec = {
    name: workloads.name,
    image: workloads.image,
    replicas: wanted,
    ports: [{ port }],
    command: ["node", "--eval", program],
    resources: { cpu: 0.1, memoryMb: 128 },
    health: { kind: "http", port, everyMs: 500 },
  };
  const request = { method: "POST", path: "/deploy", body: JSON.stringify(spec) } as const;
  while (!signal.aborted) {
    if ((await askAny(nodes, request)) !== null) return true;
    await delay(everyMs);
  }
  return false;
}

type Look = () => Promise<z.output<typeof seen> | null>;

async function askOn(
  { nowNs, signal }: Options,
  look: Look,
): Promise<DeploymentHistory["requests"]> {
  const requests: { atNs: number; answered: boolean }[] = [];
  let urls: readonly string[] = [];
  while (!signal.aborted) {
    const atNs = nowNs();
    const first = await askOne(urls);
    // A client that reaches nobody looks up where the replicas are now.
    if (first === null) urls = (await look())?.urls ?? urls;
    const answered = first ?? (await askOne(urls));
    // Requests count from the first answer on: before, the service has not begun.
    if (answered !== null || requests.length > 0)
      requests.push({ atNs, answered: answered !== null });
    await delay(everyMs, undefined, { signal }).catch(() => undefined);
  }
  return requests;
}

async function askOne(urls: readonly string[]): Promise<string | null> {
  for (const url of urls) {
    const reply = await call({ url, method: "GET", headers: {}, body: null, timeoutMs });
    if (reply.outcome === "ok") return url;
  }
  return null;
}

type FailoverCall = Pick<Call, "method" | "body"> & { readonly path: string };

/** @returns the first answer that is not a failure; null: all nodes failed */
async function askAny(nodes: readonly SubjectNode[], request: FailoverCall): Promise<Reply | null> {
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
