/**
 * Makes a cluster follow the contracts that its development chain starts with, so that votes and deployments take
 * effect.
 */
import { deploymentBookAbi } from "../../../node/src/chain/abi/deploymentBook.abi.ts";
import { createRpcEndpoint } from "../../../node/src/chain/endpoints/rpc.ts";
import { findDevelopmentBook } from "../../contracts/deploymentBook.ts";
import { findDevelopmentGovernance, readGovernanceAddresses } from "../../contracts/governance.ts";
import { pollUntil } from "../../lib/wait.ts";
import { findJobBookSource, sources, toEventSource } from "../../operations/governance/sources.ts";
import { get, put, type TextResponse } from "../../target/request.ts";

export type DevelopmentChain = {
  readonly rpcUrl: string;
  readonly deployment: { readonly contract: string };
};

/** A call may wait for a leader. */
const responseTimeoutMs = 30_000;
const leaderMsMax = 30_000;
const [ok, unauthorized, notFound, unavailable] = [200, 401, 404, 503];

/**
 * Does not wait until members have read it. Keeps the sources that an earlier start or a user has set.
 *
 * @param member the member's URL
 * @throws Error with the reason why it cannot follow
 */
export async function followGovernance(
  { rpcUrl, deployment: { contract } }: DevelopmentChain,
  member: string,
): Promise<void> {
  const sourceUrl = (name: string) => `${member}/api/v1/events/sources/${name}`;
  const isUnknown = async (name: string) =>
    (await retryWhileUnavailable(() => get(sourceUrl(name), responseTimeoutMs))).status ===
    notFound;
  if (!(await isUnknown("clusterparams"))) return;
  const { SUSPECT_AFTER_MS: own } = process.env;
  if (own !== undefined) {
    throw new Error("SUSPECT_AFTER_MS is set, and the governed value would override it");
  }

  const rpc = createRpcEndpoint(rpcUrl, 0, responseTimeoutMs);
  const parts = await readGovernanceAddresses(rpc, await findDevelopmentGovernance(rpc, contract));
  const follow = async (name: string, source: object) => {
    const { status, text } = await retryWhileUnavailable(() =>
      put(sourceUrl(name), source, responseTimeoutMs),
    );
    if (status === unauthorized) throw new Error("permissions are on, and it takes a --token");
    if (status !== ok) throw new Error(`${name}: ${status} ${text}`);
  };
  if (await isUnknown("jobbook")) await follow("jobbook", await findJobBookSource(rpc, contract));
  await Promise.all(sources.map((name) => follow(name, toEventSource(parts, name))));
}

/** Has the members follow the chain's deployment book, unless they follow one. */
export async function followDeploymentBook(
  { rpcUrl, deployment: { contract } }: DevelopmentChain,
  member: string,
): Promise<void> {
  const url = `${member}/api/v1/events/sources/deploymentbook`;
  if ((await retryWhileUnavailable(() => get(url, responseTimeoutMs))).status !== notFound) return;
  const { address } = await findDevelopmentBook(
    createRpcEndpoint(rpcUrl, 0, responseTimeoutMs),
    contract,
  );
  const events = deploymentBookAbi.filter(({ type }) => type === "event");
  const source = { address, events, startBlock: 0 };
  const { status, text } = await retryWhileUnavailable(() => put(url, source, responseTimeoutMs));
  if (status === unauthorized) throw new Error("permissions are on, and it takes a --token");
  if (status !== ok) throw new Error(`${status} ${text}`);
}

/**
 * Retries while the member has no leader, as may happen just after a start.
 * @throws Error if it still has none at the timeout
 */
export async function retryWhileUnavailable(
  request: () => Promise<TextResponse>,
): Promise<TextResponse> {
  let response = await request();
  const isAvailable = async () => {
    if (response.status === unavailable) response = await request();
    return response.status !== unavailable;
  };
  if (await pollUntil(isAvailable, leaderMsMax)) return response;
  throw new Error(`${response.status} ${response.text}`);
}
