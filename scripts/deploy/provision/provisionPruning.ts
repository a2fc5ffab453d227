/** Finds the compose hashes and OS images that a run removes from the contract at its end, because no member needs them. */

import type { Bytes32 } from "../../deploymentState/deployment.ts";
import { readAllowlists } from "../../deploymentState/membership.ts";
import { chooseRemovedImages, readApps } from "../plan/apps.ts";
import type { Run } from "../run.ts";
import type { Draft } from "./provisionDraft.ts";
import { noHolders, readHolders } from "./provisionHolders.ts";

export async function readFormerEntries(
  run: Run,
  { previous, deployment, isDeployed }: Draft,
  composeHash: Bytes32,
  { retiredHashes, oldDisks }: { retiredHashes: readonly Bytes32[]; oldDisks: readonly string[] },
) {
  const { rpc, options, recovery } = run;
  const neededHashes = [composeHash, ...retiredHashes];
  const { prune, removeOsImage = [] } = options;
  // A member with an old disk keeps its file and its image until it is replaced.
  const isTooEarly = oldDisks.length > 0 && !prune && removeOsImage.length === 0;
  // A pruning would be a second operation of the timelock, so a recovery leaves it to a later run.
  if (!isDeployed || recovery || isTooEarly)
    return {
      oldHashes: [],
      formerHashes: [],
      formerImages: [],
      isPruning: false,
      holders: noHolders,
    };
  const { contract } = deployment;
  const apps = await readApps(rpc, deployment);
  const osImages = chooseRemovedImages({ prune: true, removeOsImage }, deployment, apps);
  const query = { composeHashes: previous?.composeHashes ?? [], devices: [], osImages };
  const allowed = await readAllowlists(rpc, contract, query);
  const unneeded = allowed.composeHashes.filter((hash) => !neededHashes.includes(hash));
  // A hash that was allowed in another way may be for the next release, so it alone starts no pruning.
  const isUpgrade = unneeded.some((hash) => query.composeHashes.includes(hash));
  const formerImages = osImages.filter((hash) => allowed.osImages.includes(hash));
  const isPruning =
    isUpgrade || prune || formerImages.some((hash) => !removeOsImage.includes(hash));
  const oldHashes = isPruning ? unneeded : [];
  const holders = await readHolders(run, deployment, composeHash, [...oldHashes, ...formerImages]);
  const isFree = (hash: Bytes32) => !holders.kept.includes(hash);
  const formerHashes = oldHashes.filter(isFree);
  return { oldHashes, formerHashes, formerImages: formerImages.filter(isFree), isPruning, holders };
}
