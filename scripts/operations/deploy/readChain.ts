/** Reads the parts of the chain's state that a deployment depends on. The plan is made from them. */
import type { Endpoint } from "../../../node/src/chain/endpoints/rpc.ts";
import { membershipReader } from "../../contracts/membership.ts";
import { readTokenNames } from "../../lib/memberNames.ts";
import { createViemActions } from "../../lib/viem.ts";
import { applyToAllowlists, isNarrower } from "./allowlists.ts";
import { union } from "./chooseDeployment.ts";
import { missingContracts } from "./contracts.ts";
import type { Address } from "./deployment.ts";
import { kmsReader } from "./kms.ts";
import { type Membership, newMembership, readMembership } from "./membership.ts";
import type { ChainState } from "./plan.ts";
import type { DesiredState } from "./planTypes.ts";
import { fetchRunningMembers } from "./running.ts";
import { countNeededTokens, needsOwnTokens } from "./tokens.ts";

type ContractStatus = { readonly isDeployed: boolean; readonly owner: Address | undefined };

/** @throws Error, for instance if there is no KMS at the given address */
export async function readChain(
  rpc: Endpoint,
  desired: DesiredState,
  { isDeployed, owner }: ContractStatus,
): Promise<ChainState> {
  const { deployment, composeHashes, removedImages = [] } = desired;
  const { contract, kms, osImages, devices, members } = deployment;
  const reader = kmsReader(rpc, kms);
  const kmsRoot = await reader.root();
  const wallets = Object.values(members).filter((wallet) => wallet !== null);
  const query = {
    composeHashes: union(deployment.composeHashes, composeHashes),
    devices: devices === "any" ? [] : devices,
    osImages: union(osImages, [...(deployment.formerOsImages ?? []), ...removedImages]),
    wallets: union(wallets, deployment.lost),
  };
  const isImageAllowed = await Promise.all(osImages.map((hash) => reader.allowsOsImage(hash)));
  const balances = await Promise.all(
    wallets.map(async (wallet) => {
      return [wallet, await createViemActions(rpc).getBalance({ address: wallet })] as const;
    }),
  );
  const membership = isDeployed
    ? await readMembership(rpc, contract, query)
    : newMembership(owner ?? contract, kmsRoot, contract);
  const isAtRisk = isDeployed && isNarrower(applyToAllowlists(desired, membership), membership);
  // Members may still have a root that the owner has removed.
  const mayHaveOldRoot =
    membership.hasRotated || (membership.kmsRoots ?? []).some((root) => root !== kmsRoot);
  return {
    kmsRoot,
    isDeployed,
    isRegistered: await reader.isRegistered(contract),
    osImagesRefused: osImages.filter((_, index) => isImageAllowed[index] === false),
    membership,
    spareTokens: await findSpareTokens(rpc, deployment, membership),
    balances: new Map(balances),
    runningMembers: isAtRisk || mayHaveOldRoot ? await fetchRunningMembers(rpc, deployment) : [],
    contractsMissing: await missingContracts(rpc, deployment),
  };
}

async function findSpareTokens(
  rpc: Endpoint,
  deployment: DesiredState["deployment"],
  membership: Membership,
): Promise<readonly bigint[]> {
  const { holder, count } = countNeededTokens(deployment, membership);
  if (count === 0 || membership.tokenCount === 0n) return [];
  const { contract, members, hosting } = deployment;
  const reader = membershipReader(rpc, contract);
  if (!needsOwnTokens(deployment, membership)) return await reader.spareTokens(holder, count);
  const ids = await reader.spareTokens(holder, Object.keys(hosting?.members ?? {}).length);
  const names = await readTokenNames(rpc, contract, ids);
  return ids.filter((id) => Object.hasOwn(members, names.get(id) ?? ""));
}
