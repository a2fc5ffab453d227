/**
 * Makes a cluster follow the contracts that its development chain starts with, so that votes and deployments take
 * effect.
 */

import { createRpcEndpoint } from "../../../node/src/chain/endpoints/rpc.ts";
import { get, put, type TextResponse, unavailableStatuses } from "../../clusterAccess/request.ts";
import type { DevelopmentChain } from "../../contracts/outbox.ts";
import { pollUntil } from "../../lib/wait.ts";
import { deploymentBookAbi } from "../contracts/deploymentBook.abi.ts";
import { findDevelopmentBook } from "../contracts/deploymentBook.ts";
import { findDevelopmentGovernance, readGovernanceAddresses } from "../contracts/governance.ts";
import { findJobBookSource, sources, toEventSource } from "./sources.ts";

/** Long, because a request may have to wait until a leader is elected. */
const responseTimeoutMs = 30_000;
const leaderWaitMsMax = 30_000;
const [ok, unauthorized, notFound] = [200, 401, 404];

/** Whether the member runs without the service `events`, and so cannot follow any contract. */
export async function lacksEvents(member: string): Promise<boolean> {
  const url = `${member}/api/v1/events/summary/stats?consistency=local`;
  // If the member is unreachable, the attempt to follow a contract reports that.
  const response = await get(url, responseTimeoutMs).catch(() => null);
  return response?.status === notFound;
}

/**
 * Makes the members follow the governance contracts, without waiting until they have read the events. Event sources
 * that an earlier start or a user has set are kept.
 *
 * @param member the member's URL
 * @throws Error with the reason why the governance cannot be followed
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
  const { SUSPECT_AFTER_MS: configuredValue } = process.env;
  if (configuredValue !== undefined) {
    throw new Error("SUSPECT_AFTER_MS is set, and the governed value would override it");
  }

  const rpc = createRpcEndpoint(rpcUrl, 0, responseTimeoutMs);
  const addresses = await readGovernanceAddresses(
    rpc,
    await findDevelopmentGovernance(rpc, contract),
  );
  const follow = async (name: string, source: object) => {
    const { status, text } = await retryWhileUnavailable(() =>
      put(sourceUrl(name), source, responseTimeoutMs),
    );
    if (status === unauthorized) throw new Error("permissions are on, so a --token is required");
    if (status !== ok) throw new Error(`${name}: ${status} ${text}`);
  };
  if (await isUnknown("jobbook")) await follow("jobbook", await findJobBookSource(rpc, contract));
  await Promise.all(sources.map((name) => follow(name, toEventSource(addresses, name))));
}

/** Makes the members follow the chain's deployment book, unless they already follow a deployment book. */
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
  if (status === unauthorized) throw new Error("permissions are on, so a --token is required");
  if (status !== ok) throw new Error(`${status} ${text}`);
}

/**
 * Retries while the member has no leader, as may happen just after a start. The outcome of a 504 is unknown, so the
 * request must be safe to repeat.
 * @throws Error if there is still no leader at the timeout
 */
export async function retryWhileUnavailable(
  request: () => Promise<TextResponse>,
): Promise<TextResponse> {
  let response = await request();
  const isUnavailable = () => unavailableStatuses.includes(response.status);
  const isAvailable = async () => {
    if (isUnavailable()) response = await request();
    return !isUnavailable();
  };
  if (await pollUntil(isAvailable, leaderWaitMsMax)) return response;
  throw new Error(`${response.status} ${response.text}`);
}
