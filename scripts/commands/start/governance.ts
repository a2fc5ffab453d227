/** Has a cluster follow the contracts that its chain has from the start, so that votes and deployments take effect. */
import { deploymentBookAbi } from "../../../node/src/chain/abi/deploymentBook.abi.ts";
import { rpcEndpoint } from "../../../node/src/chain/endpoints/rpc.ts";
import { findDevelopmentBook } from "../../contracts/deploymentBook.ts";
import { findDevelopmentGovernance, readGovernanceAddresses } from "../../contracts/governance.ts";
import { becomes } from "../../lib/wait.ts";
import { findJobBookSource, sources, toEventSource } from "../../operations/governance/sources.ts";
import { type Answer, get, put } from "../../target/request.ts";

export type DevelopmentChain = {
  readonly rpcUrl: string;
  readonly deployment: { readonly contract: string };
};

/** A call may wait for a leader. */
const answerMsMax = 30_000;
const leaderMsMax = 30_000;
const [ok, unauthorized, notFound, unavailable] = [200, 401, 404, 503];

/**
 * Does not wait until members have read it. Keeps the sources that an earlier start or a user has set.
 *
 * @param member the member's URL
 * @throws Error with the reason against it
 */
export async function followGovernance(
  { rpcUrl, deployment: { contract } }: DevelopmentChain,
  member: string,
): Promise<void> {
  const urlOf = (name: string) => `${member}/api/v1/events/sources/${name}`;
  const isUnknown = async (name: string) =>
    (await onceAvailable(() => get(urlOf(name), answerMsMax))).status === notFound;
  if (!(await isUnknown("clusterparams"))) return;
  const { SUSPECT_AFTER_MS: own } = process.env;
  if (own !== undefined) {
    throw new Error("SUSPECT_AFTER_MS is set, and what votes say would count in its place");
  }

  const rpc = rpcEndpoint(rpcUrl, 0, answerMsMax);
  const parts = await readGovernanceAddresses(rpc, await findDevelopmentGovernance(rpc, contract));
  const follow = async (name: string, source: object) => {
    const { status, text } = await onceAvailable(() => put(urlOf(name), source, answerMsMax));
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
  if ((await onceAvailable(() => get(url, answerMsMax))).status !== notFound) return;
  const { address } = await findDevelopmentBook(rpcEndpoint(rpcUrl, 0, answerMsMax), contract);
  const events = deploymentBookAbi.filter(({ type }) => type === "event");
  const source = { address, events, startBlock: 0 };
  const { status, text } = await onceAvailable(() => put(url, source, answerMsMax));
  if (status === unauthorized) throw new Error("permissions are on, and it takes a --token");
  if (status !== ok) throw new Error(`${status} ${text}`);
}

/** Asks again while the member has no leader, as it may just after a start. @throws Error if that lasts */
export async function onceAvailable(ask: () => Promise<Answer>): Promise<Answer> {
  let answer = await ask();
  const isAvailable = async () => {
    if (answer.status === unavailable) answer = await ask();
    return answer.status !== unavailable;
  };
  if (await becomes(isAvailable, leaderMsMax)) return answer;
  throw new Error(`${answer.status} ${answer.text}`);
}
