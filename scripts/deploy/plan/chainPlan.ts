/** Plans the transactions of a deployment. It reads the folder and the chain, and changes and prints nothing. */

import type { Endpoint } from "../../../node/src/chain/endpoints/rpc.ts";
import type { DataFee } from "../../../node/src/chain/wallet/dataFee.ts";
import type { Address, Bytes32, Deployment } from "../../deploymentState/deployment.ts";
import { buildAppCompose } from "../../deploymentState/files.ts";
import { kmsReader } from "../../deploymentState/kms.ts";
import type { Allowlists } from "../../deploymentState/membership.ts";
import { UsageError } from "../../lib/command.ts";
import {
  findInvitationRefusals,
  findRevocationRefusals,
  findWithheldSeats,
  withSingleMints,
} from "../checks/checkInvitations.ts";
import { checkSettings } from "../checks/checkSettings.ts";
import { confirmKmsRoot } from "../checks/confirmKmsRoot.ts";
import { findMissingProtections } from "../checks/missingProtections.ts";
import { listPublishedSecrets } from "../moveSecrets.ts";
import type { DeployOptions } from "../options.ts";
import { isUndeclared, planRecoverySteps } from "../recovery/recoverySteps.ts";
import { recordOperation } from "../recovery/recoveryTerms.ts";
import { type ResolvedOptions, resolveOptions } from "../resolveOptions.ts";
import type { Run } from "../run.ts";
import { type Routing, routeAroundScheduled } from "../transactions/earlierOperations.ts";
import {
  addDataFees,
  adjustGas,
  readPrices,
  readStateCosts,
  requireAffordable,
} from "../transactions/gas.ts";
import { isUnlocked, openSigner, type Signer, type SignerOptions } from "../transactions/signer.ts";
import {
  deploymentGoal,
  nothingToReview,
  type PendingReview,
  reviewPending,
} from "../transactions/timelockConflicts.ts";
import { findNewTimelock } from "../transactions/timelockHandover.ts";
import { formatOperation, type TimelockOperation } from "../transactions/timelockSteps.ts";
import type { Voter } from "../transactions/votes.ts";
import { type Apps, chooseRemovedImages, noApps, readApps } from "./apps.ts";
import { buildRequest, type ChainPhase, chooseRemovals } from "./chainPhase.ts";
import { locateContracts } from "./contracts.ts";
import { chooseFunds, findFundProblems } from "./funds.ts";
import { formatInvitationHint } from "./invitations.ts";
import { allowlistSteps, type ChainState, type Plan, planDeployment } from "./plan.ts";
import type { DesiredState } from "./planTypes.ts";
import { readChain, withTokenHolder } from "./readChain.ts";
import { describeRemovedDevices, withDeviceStates } from "./removedDevices.ts";
import { type Lending, listWaitingMembers, planLending } from "./tokens.ts";

export type ChainPlan = Omit<Plan, "delayedTokens"> &
  Pick<PendingReview, "pendingOperations"> &
  Lending &
  ResolvedOptions & {
    readonly run: Run;
    readonly phase: ChainPhase;
    /** null if the calls are only printed. */
    readonly signer: Signer | null;
    /** The highest gas price, in wei. */
    readonly price: bigint;
    readonly dataFee: DataFee;
    readonly desiredState: DesiredState;
    /** The contract's lists before any step is sent. */
    readonly allowed: Allowlists;
    readonly apps: Apps;
    /** The next steps for the owner and the invited holders. */
    readonly holderHint: readonly string[];
    /** The contract's owner before any step is sent. */
    readonly owner: Address;
    /** The steps that a timelock delays; null if there are none. */
    readonly operation: TimelockOperation | null;
    /** Whether the contract still lacks the deployment's recovery. */
    readonly declaresRecovery: boolean;
    /** Whether a new member needs the token of one that the leader has yet to remove. */
    readonly waitsForToken: boolean;
    readonly voter: Voter;
    readonly warnings: readonly string[];
  };

/** @throws UsageError; Error if the chain cannot be read, or its gas is too expensive */
export async function planChain(run: Run, phase: ChainPhase): Promise<ChainPlan> {
  const { rpc, options } = run;
  const { despiteSilence } = options;
  const isByHand = phase.name === "by-hand";
  const budget = "budget" in phase ? phase.budget : null;
  const prices = await readPrices(rpc);
  const { gasPrice, dataFee } = prices;
  // Twice the current price, so that a rising price does not stall transactions.
  const price = budget?.priceMax ?? 2n * gasPrice;
  if (gasPrice > price) throw new Error("gas has become more expensive than the plan allows");
  // The signer must be opened before the chain is read. See `Signer` for the reason.
  const signer = await openSigner(options, { rpc, priceMax: price });
  const payer = signer?.address ?? null;
  const request = buildRequest(run, phase);
  const resolved = await resolveOptions(rpc, request, payer, run.recovery);
  const { appCompose, isDeployed, unknown } = resolved;
  const deployment = await withTokenHolder(
    rpc,
    await locateContracts(rpc, resolved.deployment),
    payer,
  );

  const costs = await readStateCosts(rpc);
  requireAffordable(price, deployment.values, costs);
  const fund = budget?.funds ?? options.fund;
  const { funds, fundWarnings } = chooseFunds(fund, deployment.values, prices, costs);
  const composeHashes = [appCompose.hash, ...options.composeHash];
  const apps = isDeployed ? await readApps(rpc, deployment) : noApps;
  const { prune, removeOsImage } = chooseRemovals(options, phase);
  const kept = phase.name === "removal" ? phase.kept : [];
  const images = chooseRemovedImages({ prune, removeOsImage }, deployment, apps);
  const removedImages = images.filter((hash) => !kept.includes(hash));
  const removals = { prune, kept, evicts: prune && options.prune, removedImages };
  const wanted = { deployment, composeHashes, ...removals, despiteSilence, funds };
  const status = { isDeployed, owner: deployment.creation?.owner };
  const chainState = await readChain(rpc, wanted, status);
  const { desiredState, withheld } = await narrowWishes(run, wanted, chainState, request.device);
  const { owner } = chainState.membership;
  if ((options.owner ?? owner) !== owner && owner !== deployment.contracts.timelock)
    throw new UsageError(`the contract already exists, and its owner is ${owner}, not --owner`);
  const planned = await planSteps(run, desiredState, chainState, { phase, signer: payer });
  const rootRefusals = await confirmKmsRoot(desiredState, chainState, options);
  const review = await reviewOperations(run, phase, desiredState, chainState, planned);
  const checked = await checkSettings(run, phase, resolved);
  const refusals = [...rootRefusals, ...review.conflicts, ...planned.refusals, ...checked.refusals];
  refusals.push(...(await checkHolders(run, { ...resolved, deployment }, chainState, planned)));
  const steps = addDataFees(adjustGas(planned.steps, costs), dataFee);
  const unreachable = Object.keys(deployment.instances).map((name) => `${name}: ${unknown[name]}`);
  const waiting = listWaitingMembers(deployment, chainState.membership, chainState.spareTokens);
  // A run with a provider waits for the token itself.
  const problems = [...planned.problems, ...unreachable].filter(
    (problem) => isByHand || !waiting.includes(problem),
  );
  const settings = { deployment, appCompose, allowed: chainState.membership };
  const founderSigner = await findFounderSigner(run, deployment.founder, payer);
  const admissions = addDataFees(adjustGas(planned.admissions, costs), dataFee);
  if (admissions.length > 0 && budget === null)
    refusals.push(...findFundProblems(options, prices, costs));
  const fundsWallets = [...steps, ...admissions].some(({ value }) => value > 0n);
  return {
    ...resolved,
    deployment: planned.deployment,
    run,
    phase,
    signer,
    price,
    dataFee,
    desiredState,
    allowed: chainState.membership,
    apps,
    holderHint: formatInvitationHint(options.dir, deployment, chainState.membership),
    owner,
    steps,
    admissions,
    operation: planned.operation,
    declaresRecovery: isUndeclared(deployment, chainState.membership),
    waitsForToken: waiting.length > 0,
    ...planLending(deployment, chainState.membership, chainState.spareTokens),
    voter: { deployment, rpc: options.rpc, founderSigner },
    refusals,
    problems,
    later: [
      ...planned.later,
      ...withheld,
      ...(isByHand ? formatImageMove(options, deployment) : []),
    ],
    pendingOperations: review.pendingOperations,
    warnings: [
      ...review.warnings,
      ...(isByHand ? findForgottenProvider(options, deployment) : []),
      ...describeRemovedDevices(desiredState),
      ...findHostWarnings(options),
      ...checked.warnings,
      ...listPublishedSecrets(resolved.previousDeployment),
      ...findMissingProtections({
        ...settings,
        otherHashes: options.composeHash,
        kmsCaKey: await findKmsCaKey(rpc, options, deployment),
      }),
      ...(fundsWallets || !isDeployed ? fundWarnings : []),
    ],
  };
}

/** All that a later run must do, for a dry run and for `--json`. */
export function listLaterSteps({ later, operation, lender }: ChainPlan): readonly string[] {
  return [
    ...later,
    ...formatOperation(operation, lender === null ? undefined : `the account ${lender}`),
  ];
}

/** Leaves out the devices that the owner has removed, and the tokens that must wait. `withheld` has the reasons for those. */
async function narrowWishes(
  { rpc, options, recovery }: Run,
  wanted: DesiredState,
  { membership }: ChainState,
  devices: readonly Bytes32[],
): Promise<{ readonly desiredState: DesiredState; readonly withheld: readonly string[] }> {
  const named = [...devices, ...Object.values(options.invite ?? {}).flatMap((one) => one.devices)];
  const desired = await withDeviceStates(rpc, wanted, membership, named);
  const seats = await findWithheldSeats(rpc, wanted.deployment, membership, recovery?.scheduled);
  return {
    desiredState: { ...desired, withheldSeats: [...seats.keys()] },
    withheld: [...seats.values()],
  };
}

async function planSteps(
  { rpc, options, recovery }: Run,
  desired: DesiredState,
  chainState: ChainState,
  { phase, signer }: { readonly phase: ChainPhase; readonly signer: Address | null },
): Promise<Plan & Routing & Pick<ChainPlan, "deployment">> {
  const { contract } = desired.deployment;
  const planned =
    recovery === undefined
      ? planDeployment(desired, chainState)
      : planRecoverySteps(desired, chainState, {
          ...recovery,
          folderHash: (await buildAppCompose(options.record, { ...recovery.deployment, contract }))
            .hash,
        });
  const delayedTokens = planned.delayedTokens.length === 0 ? undefined : [...planned.delayedTokens];
  const deployment = { ...desired.deployment, delayedTokens };
  const newTimelock = findNewTimelock(deployment, planned.steps);
  const routed = await routeAroundScheduled(rpc, planned.steps, signer, newTimelock);
  if (!isUndeclared(deployment, chainState.membership))
    return { ...planned, ...routed, deployment };
  if (phase.name === "trial") {
    const own = allowlistSteps(desired, chainState).filter(({ by }) => by === signer);
    const steps = [...routed.earlier.flatMap((ready) => ready.steps), ...own];
    return { ...planned, ...routed, steps, operation: null, deployment };
  }
  const recorded = await recordOperation(rpc, deployment, routed.operation);
  return {
    ...planned,
    ...routed,
    ...recorded,
    refusals: [...planned.refusals, ...recorded.refusals],
  };
}

async function reviewOperations(
  { rpc }: Run,
  phase: ChainPhase,
  desired: DesiredState,
  { isDeployed, membership }: ChainState,
  { operation, earlier }: Routing,
): Promise<PendingReview> {
  if (!isDeployed) return nothingToReview;
  const goal = deploymentGoal(
    desired,
    membership,
    phase.name === "plan" ? phase.former : undefined,
  );
  // A trial leaves out the recovery's operation, which has the invitations' mints.
  const fullGoal = phase.name === "trial" ? goal : withSingleMints(goal, desired.deployment);
  const earlierIds = earlier.flatMap((one) => one.operation?.id ?? []);
  return await reviewPending(rpc, fullGoal, operation?.id, earlierIds);
}

async function checkHolders(
  { rpc, options }: Run,
  { deployment, previousDeployment: previous }: ResolvedOptions,
  { membership }: ChainState,
  { operation }: Routing,
): Promise<readonly string[]> {
  // While a revocation waits, the owner must be able to repair the cluster.
  const isWaiting = operation?.state === "waiting";
  return [
    ...(await findInvitationRefusals(rpc, deployment, membership, options, previous?.invited)),
    ...(isWaiting ? [] : await findRevocationRefusals(rpc, deployment, membership)),
  ];
}

function findHostWarnings({ phala, invite = {} }: DeployOptions): readonly string[] {
  if (phala !== true || Object.keys(invite).length === 0) return [];
  return [
    "each invited holder needs a dstack host of their own that uses this cluster's KMS: `join` cannot use another Phala Cloud account",
  ];
}

/** Only a warning about `--compose-hash` depends on it, and a KMS of your own need not publish it. */
async function findKmsCaKey(rpc: Endpoint, { composeHash }: DeployOptions, { kms }: Deployment) {
  if (composeHash.length === 0) return undefined;
  return await kmsReader(rpc, kms)
    .caKey()
    .catch(() => undefined);
}

/** Without a provider, the operator restarts the CVMs. */
function formatImageMove(
  { prune, removeOsImage }: DeployOptions,
  { formerOsImages, osImages }: Deployment,
): readonly string[] {
  if (prune || removeOsImage?.length || formerOsImages === undefined) return [];
  return [
    `Give each CVM the OS image ${osImages.at(-1)}, one at a time. Then run this again with --prune.`,
  ];
}

/** This is not refused, because only a rollout by hand can restart members while another one is lost. */
function findForgottenProvider(options: DeployOptions, { hosting }: Deployment): readonly string[] {
  if (hosting === undefined) return [];
  const option = `--${hosting.provider}`;
  return [
    `${options.dir} was deployed with ${option}, and this run creates and updates no CVM: add ${option}, or change the CVMs yourself`,
  ];
}

/** @returns the options with which the founder signs, or null if they are unknown */
async function findFounderSigner(
  { rpc, options }: Run,
  founder: Address | null,
  signer: Address | null,
): Promise<Partial<SignerOptions> | null> {
  if (founder === null) return null;
  if (signer === founder) return options;
  // The founder's account is unlocked in a rehearsal, where there are no keystores.
  const isFounderUnlocked = options.unlocked !== undefined && (await isUnlocked(rpc, founder));
  return isFounderUnlocked ? { unlocked: founder } : null;
}
