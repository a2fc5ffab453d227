/** Reads the parts of the chain's state that a deployment depends on. The plan is made from them. */

import type { Endpoint } from "../../../node/src/chain/endpoints/rpc.ts";
import { membershipReader } from "../../contracts/membership.ts";
import { readNamedTokens } from "../../contracts/namedTokens.ts";
import { type Address, listDevices } from "../../deploymentState/deployment.ts";
import { kmsReader } from "../../deploymentState/kms.ts";
import {
  type Membership,
  newMembership,
  readMembership,
} from "../../deploymentState/membership.ts";
import { readTokenNames } from "../../lib/memberNames.ts";
import { createViemActions } from "../../lib/viem.ts";
import { union } from "../chooseDeployment.ts";
import { isUndeclared } from "../recovery/recoverySteps.ts";
import { applyToAllowlists, isNarrower } from "./allowlists.ts";
import { missingContracts } from "./contracts.ts";
import { listFormerDevices, listRevocations } from "./invitations.ts";
import type { ChainState } from "./plan.ts";
import type { DesiredState } from "./planTypes.ts";
import { fetchRunningMembers } from "./running.ts";
import { chooseRecordedHolder, countNeededTokens, needsOwnTokens } from "./tokens.ts";

type ContractStatus = { readonly isDeployed: boolean; readonly owner: Address | undefined };

/** @throws Error, for instance if there is no KMS at the given address */
export async function readChain(
  rpc: Endpoint,
  desired: DesiredState,
  { isDeployed, owner }: ContractStatus,
): Promise<ChainState> {
  const { deployment, composeHashes, removedImages = [] } = desired;
  const { contract, kms, osImages, members } = deployment;
  const reader = kmsReader(rpc, kms);
  const kmsRoot = await reader.root();
  const wallets = Object.values(members).filter((wallet) => wallet !== null);
  const formerDevices = listFormerDevices(deployment);
  const query = {
    composeHashes: union(deployment.composeHashes, composeHashes),
    devices: union(listDevices(deployment), formerDevices),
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
    ? await withInvitedTokens(rpc, deployment, await readMembership(rpc, contract, query))
    : newMembership(owner ?? contract, kmsRoot, contract);
  const isAtRisk = isDeployed && isNarrower(applyToAllowlists(desired, membership), membership);
  // Members may still have a root that the owner has removed.
  const mayHaveOldRoot =
    membership.hasRotated || (membership.kmsRoots ?? []).some((root) => root !== kmsRoot);
  const mayDropDevice = formerDevices.some((device) => membership.devices.includes(device));
  const revoked = listRevocations(deployment, membership.invitedTokens);
  const lost = [...deployment.lost, ...revoked.map(({ wallet }) => wallet as Address)];
  return {
    kmsRoot,
    isDeployed,
    isRegistered: await reader.isRegistered(contract),
    osImagesRefused: osImages.filter((_, index) => isImageAllowed[index] === false),
    membership,
    spareTokens: (await findSpareTokens(rpc, deployment, membership)).filter(
      (id) => !membership.invitedTokens?.some((token) => token.id === id),
    ),
    balances: new Map(balances),
    runningMembers:
      isAtRisk || mayHaveOldRoot || mayDropDevice
        ? await fetchRunningMembers(rpc, { ...deployment, lost })
        : [],
    contractsMissing: await missingContracts(rpc, deployment),
  };
}

/** Records the holder of the members' tokens, if the next run might not find it. */
export async function withTokenHolder(
  rpc: Endpoint,
  deployment: DesiredState["deployment"],
  signer: Address | null,
): Promise<DesiredState["deployment"]> {
  const { contract, creation, timelock, founder, members, lost } = deployment;
  if (creation !== undefined || (timelock === undefined && founder === null)) return deployment;
  const wallets = union(
    Object.values(members).filter((wallet) => wallet !== null),
    lost,
  );
  const query = { composeHashes: [], devices: [], osImages: [], wallets };
  const membership = await withInvitedTokens(
    rpc,
    deployment,
    await readMembership(rpc, contract, query),
  );
  return { ...deployment, tokenHolder: chooseRecordedHolder(deployment, membership, signer) };
}

/** A recovery that has yet to be declared will make all tokens void. */
async function withInvitedTokens(
  rpc: Endpoint,
  deployment: DesiredState["deployment"],
  membership: Membership,
): Promise<Membership> {
  const { contract, invited } = deployment;
  if (invited === undefined || isUndeclared(deployment, membership)) return membership;
  const invitedTokens = (await readNamedTokens(rpc, contract)).filter(
    ({ id, name }) => Object.hasOwn(invited, name) || `token-${id}` in invited,
  );
  return { ...membership, invitedTokens };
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
