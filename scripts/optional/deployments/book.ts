/** Makes a cluster run the deployments that an account on its chain, such as a DAO, records in a deployment book. */

import { membershipReader } from "../../contracts/membership.ts";
import { pollUntil } from "../../lib/wait.ts";
import { deploymentBookAbi } from "../contracts/deploymentBook.abi.ts";
import { deploymentBookCreation, findDevelopmentBook } from "../contracts/deploymentBook.ts";
import { createContract } from "../jobs/create.ts";
import { openJobs } from "../jobs/open.ts";
import type { Market } from "../jobs/worker/market.ts";
import type { OpenClusterOptions } from "./open.ts";

/** In the form that `PUT /api/v1/events/sources/deploymentbook` accepts. */
const events = deploymentBookAbi.filter(({ type }) => type === "event");

/**
 * Creates the deployment book unless it exists, and makes the members follow its events.
 *
 * @param owner the only account that may change the book; by default the membership contract's owner
 */
export async function followBook(
  options: OpenClusterOptions,
  { owner: chosenOwner, key }: { readonly owner?: string; readonly key: string },
) {
  const { market, account, rpc } = await openJobs({ ...options, key });
  const chainId = Number(await rpc.call("eth_chainId", []));
  if (chainId !== market.chainId) {
    throw new Error(`expected --rpc of the cluster's chain ${market.chainId}, got ${chainId}`);
  }
  const owner = chosenOwner ?? (await membershipReader(rpc, market.contract).owner());
  const creation = deploymentBookCreation(market.contract, owner);
  const developmentBook = (await findDevelopmentBook(rpc, market.contract)).address;
  if (creation.address !== developmentBook) await unfollowUnusedBook(market, developmentBook);
  // Register the event source before creating the contract, so that no gas is spent if the cluster refuses.
  await market.call("PUT /api/v1/events/sources/:name", {
    params: { name: "deploymentbook" },
    body: { address: creation.address, events, startBlock: 0 },
  });
  await createContract({ account, rpc }, "deployment book", creation);
  const text = `The cluster follows ${creation.address}, which was made for ${owner}.`;
  return { document: { book: creation.address, owner }, text };
}

const unfollowTimeoutMs = 30_000;

/**
 * A local cluster follows its chain's book from the start. While that book is unused, another owner's may replace it.
 */
async function unfollowUnusedBook(market: Pick<Market, "call">, book: string): Promise<void> {
  const params = { name: "deploymentbook" };
  const fetchFollowedAddress = () =>
    market.call<{ readonly address: string }>("GET /api/v1/events/sources/:name", { params }).then(
      ({ address }) => address,
      () => null,
    );
  if ((await fetchFollowedAddress()) !== book.toLowerCase()) return;
  const deployments =
    await market.call<readonly { readonly by: unknown }[]>("GET /api/v1/deployments");
  if (deployments.some(({ by }) => by === "contract")) return;
  await market.call("DELETE /api/v1/events/sources/:name", { params });
  await pollUntil(async () => (await fetchFollowedAddress()) === null, unfollowTimeoutMs);
}
