/**
 * The `ready` service of `compose/cluster.yaml`. It does what `start` does once all nodes serve: it makes the nodes
 * follow the chain's contracts, prints example commands, and advances the chain's clock for jobs.
 *
 * Environment: RPC_URL; NODE_URLS, comma-separated; PUBLISHED_CHAIN_PORT, a port or a range; CONTRACT_FILE; READY_FILE,
 * which it creates for the health check. Exit codes: 0 stopped, 1 failed, 2 misconfigured.
 */
import { writeFile } from "node:fs/promises";
import { setTimeout as pause } from "node:timers/promises";
import { z } from "zod";
import { createRpcEndpoint } from "../../../node/src/chain/endpoints/rpc.ts";
import { get } from "../../clusterAccess/request.ts";
import type { DevelopmentChain } from "../../contracts/outbox.ts";
import { describeError } from "../../lib/failure.ts";
import { printError, printLine } from "../../lib/terminal.ts";
import { pollUntil } from "../../lib/wait.ts";
import { readContractFile } from "../../local/chain/contractFile.ts";
import { hasStarted, whyNotServing } from "../../local/node.ts";
import { advanceClockForJobs } from "../../local/start/clock.ts";
import { formatReadyMessage } from "../../local/start/readyMessage.ts";
import { optional } from "../../optionalSystems.ts";

const responseTimeoutMs = 30_000;
const pollMs = 500;
const statusLogIntervalMs = 30_000;
const eventsReadMsMax = 60_000;
const [ok, unauthorized] = [200, 401];
const misconfiguredExitCode = 2;

const httpUrl = z.url({ protocol: /^https?$/ });
const environmentSchema = z.object({
  RPC_URL: httpUrl,
  NODE_URLS: z
    .string()
    .transform((text) => text.split(","))
    .pipe(z.tuple([httpUrl], httpUrl)),
  PUBLISHED_CHAIN_PORT: z.string(),
  CONTRACT_FILE: z.string().min(1),
  READY_FILE: z.string().min(1),
});
const statusSchema = z.object({ node: z.object({ endpoint: z.string() }) });
const statsSchema = z.object({ sources: z.record(z.string(), z.object({ total: z.number() })) });

process.once("SIGTERM", () => process.exit(0));
const environment = environmentSchema.safeParse(process.env);
if (environment.success) await main(environment.data);
else {
  for (const { path, message } of environment.error.issues)
    printError(`${path[0]?.toString()}: ${message}`);
  process.exitCode = misconfiguredExitCode;
}

async function main(settings: z.infer<typeof environmentSchema>): Promise<void> {
  const { RPC_URL: rpcUrl, NODE_URLS: urls, CONTRACT_FILE: contractFile } = settings;
  const contract = readContractFile(contractFile);
  if (contract === null) throw new Error(`${contractFile} is missing: the set-up has not run`);
  await waitUntilServing(urls);
  const counter = await get(`${urls[0]}/counter?consistency=local`, responseTimeoutMs);
  const needsToken = counter.status === unauthorized;
  if (!needsToken) await followContracts({ rpcUrl, deployment: { contract } }, urls[0]);
  const nodeUrls = await Promise.all(urls.map(fetchPublishedUrl));
  const chainPort = settings.PUBLISHED_CHAIN_PORT;
  printLine(formatReadyMessage({ nodeUrls, chainPort, contract, needsToken }));
  await writeFile(settings.READY_FILE, "");
  const nodes = urls.map((url) => ({ url }));
  advanceClockForJobs({ nodes }, createRpcEndpoint(rpcUrl, 0, responseTimeoutMs)).ref();
}

/**
 * Waits without a timeout. The health check has its own timeout, and a cluster that starts late still needs to follow
 * its contracts.
 */
async function waitUntilServing(urls: readonly string[]): Promise<void> {
  let lastLoggedAtMs = performance.now();
  for (;;) {
    const serving = await Promise.all(urls.map((url) => hasStarted(url)));
    const pendingUrl = urls.find((_, position) => !serving[position]);
    if (pendingUrl === undefined) return;
    if (performance.now() - lastLoggedAtMs > statusLogIntervalMs) {
      printLine(`Waiting for ${new URL(pendingUrl).hostname}: ${await whyNotServing(pendingUrl)}`);
      lastLoggedAtMs = performance.now();
    }
    await pause(pollMs);
  }
}

/** The cluster is useful without these contracts, so a failure is only reported. */
async function followContracts(chain: DevelopmentChain, member: string): Promise<void> {
  const follower = await optional.loadFollower?.();
  if (follower === undefined || (await follower.lacksEvents(member))) return;
  const warn = (contractName: string, command: string) => (error: unknown) =>
    printLine(
      `The nodes do not follow ${contractName}: ${describeError(error)}. Run: npx dstack-cluster ${command}`,
    );
  await follower
    .followDeploymentBook(chain, member)
    .catch(warn("the deployment book", "deployment book"));
  await follower
    .followGovernance(chain, member)
    .then(() => waitUntilGovernanceIsRead(member))
    .catch(warn("the governance", "governance"));
}

/**
 * The token contract and the parameters contract each emitted an event when they were created. This waits until the
 * member has read both events.
 */
async function waitUntilGovernanceIsRead(member: string): Promise<void> {
  async function isRead(): Promise<boolean> {
    const { status, text } = await get(`${member}/api/v1/events/summary/stats`, responseTimeoutMs);
    if (status !== ok) return false;
    const { sources } = statsSchema.parse(JSON.parse(text));
    return ["clustertoken", "clusterparams"].every((name) => (sources[name]?.total ?? 0) > 0);
  }
  if (await pollUntil(isRead, eventsReadMsMax)) return;
  throw new Error(`the members have not read its events within ${eventsReadMsMax / 1_000} s`);
}

/** The URL under which clients outside the containers reach the node. */
async function fetchPublishedUrl(url: string): Promise<string> {
  const { text } = await get(`${url}/status`, responseTimeoutMs);
  return statusSchema.parse(JSON.parse(text)).node.endpoint;
}
