/**
 * A command reads the chain through one RPC endpoint, which may lie. Before the owner signs a value that came from it,
 * the endpoints in the deployment's RPC_URLS must confirm that value.
 */
import { createRpcEndpoint, type Endpoint } from "../../../node/src/chain/endpoints/rpc.ts";
import {
  countKeysNeeded,
  identifyMachine,
  isLoopback,
  readRpcKeys,
  withKeys,
} from "../../../node/src/config/rpcUrls.ts";
import type { Deployment } from "../../deploymentState/deployment.ts";
import { readEnvironment } from "../../deploymentState/files.ts";
import { describeError } from "../../lib/failure.ts";
import { withRateLimitRetries } from "../../lib/patientEndpoint.ts";
import { createViemActions } from "../../lib/viem.ts";

export type Endpoints = {
  /** The endpoint that has reported the value. */
  readonly rpcUrl: string;
  readonly dir: string;
  /** The members' variables that their files do not have yet. */
  readonly secrets?: Deployment["values"] | undefined;
  /** null if the folder has none for this cluster. */
  readonly deployment: Pick<Deployment, "chainId" | "values" | "members"> | null;
  /** Whether the endpoint holds the signer's key, as on a development chain. It then has no need to lie. */
  readonly isUnlocked: boolean;
};

type Report = { readonly url: string } & (
  | { readonly value: string }
  | { readonly failure: string }
);

const callTimeoutMs = 15_000;
/** The names that RFC 2606 reserves for examples. */
export const exampleHost = /(?:^|\.)(?:example|invalid|example\.(?:com|net|org))\.?$/;

/**
 * No endpoint may report another value, and a majority of the hosts, at least two, must report this one. A development
 * chain needs no second host, and nothing outside this machine is contacted for it.
 *
 * @param read reads the value from an endpoint
 * @returns why the value is not confirmed; null if it is
 */
export async function findQuorumProblem(
  endpoints: Endpoints,
  value: string,
  read: (rpc: Endpoint) => Promise<string>,
): Promise<string | null> {
  const { rpcUrl, deployment, isUnlocked } = endpoints;
  const others = (await listUrls(endpoints))
    .map((url, position) => ({ url, position }))
    .filter(({ url }) => url !== rpcUrl && !exampleHost.test(new URL(url).hostname))
    .filter(({ url }) => !isUnlocked || isLoopback(url));
  const reports = await Promise.all(
    others.map(({ url, position }) => fetchReport(url, position, deployment?.chainId, read)),
  );
  const contradictions = reports.flatMap((report) =>
    "value" in report && report.value !== value
      ? `${new URL(report.url).host} reports ${report.value}`
      : [],
  );
  if (contradictions.length > 0) return `but ${contradictions.join(", and ")}`;

  const hostCount = countHosts([{ url: rpcUrl }, ...others]);
  if (isUnlocked || (hostCount === 1 && isLoopback(rpcUrl))) return null;
  const confirmedCount = countHosts([
    { url: rpcUrl },
    ...reports.filter((each) => "value" in each),
  ]);
  const neededCount = Math.max(2, Math.floor(hostCount / 2) + 1);
  if (confirmedCount >= neededCount) return null;
  const failures = reports.flatMap((report) => ("failure" in report ? report.failure : []));
  const details = failures.length === 0 ? "" : ` (${failures.join("; ")})`;
  return `but that needs ${neededCount} different hosts among --rpc and RPC_URLS, and has ${confirmedCount}${details}`;
}

/** @returns the URLs of RPC_URLS, with their API keys if those are known */
async function listUrls({ dir, deployment, secrets = {} }: Endpoints): Promise<readonly string[]> {
  const { RPC_URLS: text } = deployment?.values ?? {};
  if (deployment === null || text === undefined) return [];
  const urls = text.split(",").map((url) => url.trim());
  const files = Object.keys(deployment.members).map((name) => readEnvironment(dir, name));
  const keys = [secrets, process.env, ...(await Promise.all(files))]
    .map(({ RPC_KEYS = "" }) => readRpcKeys(RPC_KEYS) ?? [])
    .find(({ length }) => length >= countKeysNeeded(urls));
  return keys === undefined ? urls : withKeys(urls, keys);
}

async function fetchReport(
  url: string,
  position: number,
  chainId: number | undefined,
  read: (rpc: Endpoint) => Promise<string>,
): Promise<Report> {
  const rpc = withRateLimitRetries(createRpcEndpoint(url, position, callTimeoutMs), callTimeoutMs);
  if (countKeysNeeded([url]) > 0) {
    return {
      url,
      failure: `${rpc.name} needs RPC_KEYS with a key for each {key} of all URLs, in the environment or a member's file`,
    };
  }
  try {
    const itsChainId = await createViemActions(rpc).getChainId();
    if (itsChainId !== chainId) return { url, failure: `${rpc.name} is on chain ${itsChainId}` };
    return { url, value: await read(rpc) };
  } catch (error) {
    return { url, failure: describeError(error) };
  }
}

function countHosts(endpoints: readonly { readonly url: string }[]): number {
  return new Set(endpoints.map(({ url }) => identifyMachine(url))).size;
}
