/** Determines what to deploy, from the folder, the options, the chain, and the nodes' responses. */

import * as Hex from "ox/Hex";
import { readRecoveries } from "../../node/src/chain/contract/recoveries.ts";
import type { Endpoint } from "../../node/src/chain/endpoints/rpc.ts";
import { factory } from "../contracts/factory.ts";
import { membershipReader } from "../contracts/membership.ts";
import { readNamedTokens } from "../contracts/namedTokens.ts";
import { type Address, type Deployment, memberName } from "../deploymentState/deployment.ts";
import { type AppCompose, buildAppCompose } from "../deploymentState/files.ts";
import { kmsReader } from "../deploymentState/kms.ts";
import { UsageError } from "../lib/command.ts";
import { createViemActions } from "../lib/viem.ts";
import { withChainGrace } from "./checks/chainGrace.ts";
import { findMixUp } from "./checks/mixUps.ts";
import { chooseDeployment, type DeploymentRequest, union } from "./chooseDeployment.ts";
import { encodeMembershipCreation } from "./plan/creation.ts";
import { chooseInvitations, listRevocations } from "./plan/invitations.ts";
import { fetchRegisteredMembers } from "./plan/running.ts";
import { findWallets } from "./plan/wallets.ts";
import { type RecoveryRun, readStartingDeployment } from "./recovery/recoveryFolder.ts";
import { hasCode } from "./transactions/sendSteps.ts";

export type ResolvedOptions = {
  readonly deployment: Deployment & { readonly contract: Address };
  readonly appCompose: AppCompose;
  /** Whether the contract exists already. */
  readonly isDeployed: boolean;
  /** The deployment that was saved in the folder before this run, or null if there was none. */
  readonly previousDeployment: Deployment | null;
  /** For each member whose wallet is unknown, why it could not be fetched. Keyed by member name. */
  readonly unknown: Readonly<Record<string, string>>;
};

/**
 * @param payer the signer, or null if there is none. It owns a new contract unless another owner was named.
 * @throws UsageError, RecordError, ChainError
 */
export async function resolveOptions(
  rpc: Endpoint,
  options: DeploymentRequest,
  payer: Address | null,
  recovery?: RecoveryRun,
): Promise<ResolvedOptions> {
  const { dir, record, composeHash, member } = options;
  const chainId = await createViemActions(rpc).getChainId();
  const previousDeployment = await readStartingDeployment(dir, recovery);
  const chosenDeployment = chooseDeployment(previousDeployment, options, chainId);
  const mixUp = findMixUp(chosenDeployment, options);
  if (mixUp !== null) throw new UsageError(mixUp);
  const { isDeployed, ...location } = await locateContract(rpc, chosenDeployment, options, payer);
  if (
    options.remove.length > 0 &&
    Object.keys(previousDeployment?.members ?? {}).every((name) => options.remove.includes(name))
  )
    await requireOtherMember(rpc, chosenDeployment, isDeployed);
  const knownMembers =
    previousDeployment === null && isDeployed
      ? await fetchRegisteredMembers(rpc, location.contract, chosenDeployment.members, payer)
      : chosenDeployment.members;
  const located = { ...chosenDeployment, ...location, members: knownMembers };
  const recorded = await withChainGrace(rpc, located, previousDeployment, options);
  const memberIdentifiers = { ...recorded.instances, ...member };
  const { members, unknown } = await findWallets(dir, recorded, memberIdentifiers);
  const unreachable = Object.entries(memberIdentifiers).filter(([name]) =>
    Object.hasOwn(unknown, name),
  );
  const appCompose = await buildAppCompose(record, recorded);
  const deployment = {
    ...recorded,
    members,
    lost: findLostWallets(recorded, members),
    ...(await resolveInvitations(rpc, recorded, options, isDeployed)),
    instances: Object.fromEntries(unreachable),
    composeHashes: union(chosenDeployment.composeHashes, [appCompose.hash, ...composeHash]),
  };
  return { deployment, appCompose, isDeployed, previousDeployment, unknown };
}

/** All of the folder's members can be replaced at once, provided that other holders' members carry on. */
async function requireOtherMember(
  rpc: Endpoint,
  { contract, lost }: Deployment,
  isDeployed: boolean,
): Promise<void> {
  const { members = [] } =
    isDeployed && contract ? await membershipReader(rpc, contract).membership() : {};
  const others = members.filter(({ wallet }) => !lost.some((former) => former === wallet));
  if (others.some(({ departing, revoked }) => !departing && !revoked)) return;
  throw new UsageError(
    "the last member cannot be removed: add its successor first, or use --recover if it is lost",
  );
}

async function resolveInvitations(
  rpc: Endpoint,
  deployment: ResolvedOptions["deployment"],
  options: DeploymentRequest,
  isDeployed: boolean,
): Promise<Pick<Deployment, "invited">> {
  const { contract, invited, members, recovery } = deployment;
  const { invite = {}, revoke = [] } = options;
  if (invited === undefined && Object.keys(invite).length + revoke.length === 0) return {};
  // A recovery makes all tokens void, and its calls must not follow a sale while they wait.
  const hasTokens =
    isDeployed && (await readRecoveries(rpc, contract)).length >= (recovery?.number ?? 0);
  const tokens = hasTokens ? await readNamedTokens(rpc, contract) : [];
  const chosen = { invited: chooseInvitations(deployment, options, tokens) };
  for (const { id, wallet } of listRevocations(chosen, tokens)) {
    const name = memberName(members, wallet);
    if (name !== null)
      throw new UsageError(`your member ${name} has token ${id}: expected --remove ${name}`);
  }
  return chosen;
}

type ContractLocation = Pick<ResolvedOptions, "isDeployed"> &
  Pick<ResolvedOptions["deployment"], "contract" | "creation">;

/**
 * Finds the contract's address. The address is known even before the contract exists, because it is derived from the
 * creation arguments.
 */
async function locateContract(
  rpc: Endpoint,
  { contract, creation, kms, members }: Deployment,
  options: DeploymentRequest,
  payer: Address | null,
): Promise<ContractLocation> {
  if (contract !== null && (await hasCode(rpc, contract))) {
    return { contract, creation: undefined, isDeployed: true };
  }
  if (options.contract !== undefined) {
    throw new UsageError(`there is no contract at ${contract} on this chain`);
  }
  if (contract !== null && creation === undefined) {
    throw new Error(
      `${rpc.name} shows no contract at ${contract}, where it was deployed: is it still syncing?`,
    );
  }
  const owner = options.owner ?? creation?.owner ?? payer;
  if (owner === null) {
    throw new UsageError(
      "there is no membership contract yet, and it needs an owner: expected --owner, or a signer: " +
        "--account, --keystore, --ledger, --trezor or --unlocked",
    );
  }
  if (!(await hasCode(rpc, factory))) {
    throw new Error(`this chain has no contract at ${factory}: expected the CREATE2 factory there`);
  }
  const newCreation = { salt: creation?.salt ?? options.salt ?? Hex.random(32), owner };
  const [kmsRoot, genesisSize] = [await kmsReader(rpc, kms).root(), Object.keys(members).length];
  const predictedAddress = encodeMembershipCreation({
    ...newCreation,
    kmsRoot,
    genesisSize,
  }).contract;
  return { contract: predictedAddress, creation: newCreation, isDeployed: false };
}

/**
 * If a member's wallet has changed, the member has lost the disk that held its old wallet. The old wallet still counts
 * as a member.
 */
function findLostWallets(
  { members: before, lost }: Deployment,
  currentMembers: Deployment["members"],
): Address[] {
  const replaced = Object.entries(before).flatMap(([name, wallet]) =>
    wallet === null || wallet === currentMembers[name] ? [] : [wallet],
  );
  return union(lost, replaced).filter((wallet) => !Object.values(currentMembers).includes(wallet));
}
