/** Sends the transactions that a deployment on dstack still needs, and prints the operator's next steps. */
import type { Endpoint } from "../../../node/src/chain/endpoints/rpc.ts";
import type { StateCosts } from "../../../node/src/chain/wallet/stateCosts.ts";
import { exitCodes, type Result, UsageError } from "../../lib/command.ts";
import { describeError } from "../../lib/failure.ts";
import { createRetryingEndpoint } from "../../lib/patientEndpoint.ts";
import { printError, printLine } from "../../lib/terminal.ts";
import { createViemActions } from "../../lib/viem.ts";
import { confirm } from "../../operations/deploy/confirm.ts";
import { confirmKmsRoot } from "../../operations/deploy/confirmKmsRoot.ts";
import { locateContracts } from "../../operations/deploy/contracts.ts";
import {
  type Address,
  type Deployment,
  writeDeployment,
} from "../../operations/deploy/deployment.ts";
import { writeFiles } from "../../operations/deploy/files.ts";
import { type App, awaitFinality, readKmsView, toApp } from "../../operations/deploy/finality.ts";
import {
  adjustGas,
  readStateCosts,
  requireAffordable,
  transactionCostMax,
  walletGas,
} from "../../operations/deploy/gas.ts";
import { hasPhalaKms } from "../../operations/deploy/hosts.ts";
import { findMissingProtections } from "../../operations/deploy/missingProtections.ts";
import type { DeployOptions } from "../../operations/deploy/options.ts";
import { planDeployment } from "../../operations/deploy/plan.ts";
import type { Step } from "../../operations/deploy/planTypes.ts";
import { readChain } from "../../operations/deploy/readChain.ts";
import { rehearseTransactions } from "../../operations/deploy/rehearse.ts";
import {
  formatEther,
  formatNextSteps,
  formatPlan,
  membersToJson,
  stepsToJson,
  totalCost,
} from "../../operations/deploy/report.ts";
import { findScheduledPrunings } from "../../operations/deploy/scheduledPruning.ts";
import { filterSendable, sendSteps } from "../../operations/deploy/sendSteps.ts";
import { isUnlocked, openSigner, type SignerOptions } from "../../operations/deploy/signer.ts";
import { findNewTimelock } from "../../operations/deploy/timelockHandover.ts";
import {
  formatOperation,
  routeThroughTimelock,
  type TimelockOperation,
} from "../../operations/deploy/timelockSteps.ts";
import { splitStepsBySender } from "../../operations/deploy/votes.ts";
import { type ClusterValues, findSecrets } from "../../operations/release/appCompose.ts";
import { parseDeployOptions } from "./cli.ts";
import { withFolderLock } from "./folderLock.ts";
import { type ResolvedOptions, resolveOptions } from "./resolveOptions.ts";

const callTimeoutMs = 30_000;
const fundedDays = 90;
const addressText =
  "The contract's address, and the compose hash derived from it, become fixed after a run without --dry-run.";

/** Deals only with the chain, also in a rehearsal. The machines of a rehearsal are in `../rehearsal`. */
export async function main(args: readonly string[]): Promise<Result> {
  const options = parseDeployOptions(args);
  return await (options.rehearse
    ? rehearseTransactions(options, deployWithLock)
    : deployWithLock(options));
}

export function deployWithLock(options: DeployOptions): Promise<Result> {
  return withFolderLock(options, () => deploy(options));
}

/** The caller holds the lock of the folder, unless this is a dry run. */
export function deploy(options: DeployOptions): Promise<Result> {
  return planAndSend(createRetryingEndpoint(options.rpc, callTimeoutMs), options);
}

async function planAndSend(rpc: Endpoint, options: DeployOptions): Promise<Result> {
  const { dir, dryRun, rpc: rpcUrl } = options;
  const { signer, price, resolved, desiredState, before, ...planned } = await prepare(rpc, options);
  const { steps, operation, refusals, problems, later, fundWarnings } = planned;
  const { deployment, appCompose, isDeployed, unknown } = resolved;
  const { owner } = before;
  const { contract, devices } = deployment;
  const { receiptVerifier, jobBook } = deployment.contracts;
  const jobAddresses = deployment.jobBook ? { receiptVerifier, jobBook } : {};
  const missing = stepsToJson(steps, price);
  const settings = { deployment, appCompose, allowed: before };
  const warnings = [
    ...findForgottenProvider(options, deployment),
    ...findSecrets(deployment.values),
    ...findMissingProtections({ ...settings, otherHashes: options.composeHash }),
    ...(steps.some(({ value }) => value > 0n) || !isDeployed ? fundWarnings : []),
  ];
  const plan = {
    contract,
    ...jobAddresses,
    missing,
    refusals,
    problems,
    warnings,
    later,
    ...(operation && { timelock: operation }),
  };
  for (const problem of [...refusals, ...problems]) printError(`error: ${problem}`);
  if (refusals.length > 0) {
    const text = "Nothing is sent until these errors are fixed.";
    return { exitCode: exitCodes.failure, document: plan, text };
  }
  // The command that runs the CVMs prints them itself.
  if (options.isQuiet !== true) for (const warning of warnings) printError(`warning: ${warning}`);
  if (devices === "any" && options.device.length > 0) {
    printLine(
      "--device has no effect while any device is allowed. Add --no-any-device to allow only the listed devices.",
    );
  }
  const exitCode = problems.length === 0 ? exitCodes.success : exitCodes.failure;
  const founderSigner = await findFounderSigner(rpc, deployment.founder, {
    options,
    signer: signer?.address ?? null,
  });
  const voter = { deployment, rpc: rpcUrl, founderSigner };
  const { governanceSteps, otherSteps: others, proposal } = splitStepsBySender(voter, steps);
  const planSummary =
    steps.length === 0 && operation !== null
      ? "Nothing can be sent yet."
      : formatPlan(steps, price);
  if (dryRun) {
    const extraLines = deployment.creation === undefined ? proposal : [addressText];
    return { exitCode, document: plan, text: [planSummary, ...later, ...extraLines].join("\n") };
  }
  printLine(planSummary);
  const sendableSteps = filterSendable(steps, signer);
  if (sendableSteps.length > 0 && !options.yes) {
    const question = `Send ${sendableSteps.length} of these ${steps.length}, for at most ${formatEther(totalCost(sendableSteps, price))}?`;
    const text = "Nothing was sent.";
    if (!(await confirm(question))) return { exitCode: exitCodes.failure, document: plan, text };
  }

  // Save the deployment before anything is sent, so that a run after an interruption finds the same contract.
  await saveDeployment(dir, resolved);
  const app = toApp(deployment, contract, desiredState.composeHashes);
  // The blocks of a development chain become final only if somebody mines more.
  const waitsForFinality =
    options.wait ?? (hasPhalaKms(deployment.chainId) && options.unlocked === undefined);
  const viewBefore = waitsForFinality ? await readKmsView(rpc, app, "latest") : null;
  const remainingSteps = [
    ...(await sendSteps(rpc, others, { signer, log: printLine, plan: steps })),
    ...governanceSteps,
  ];
  // The command that runs the CVMs does not show this function's closing text.
  if (options.hosting !== undefined) for (const line of proposal) printLine(line);
  const contractExists = isDeployed || signer !== null;
  // Drop the creation arguments. The contract must not be created again, even if an RPC endpoint later fails to show
  // it.
  if (contractExists) await writeDeployment(dir, { ...deployment, creation: undefined });
  // What the timelock has executed may allow further steps, such as lending a token that it has minted.
  if (operation?.state === "ready" && remainingSteps.length === 0)
    return await planAndSend(rpc, { ...options, remove: [], isQuiet: true });
  const rethrowAfterSending = (error: unknown): never => {
    const summary = `${sendableSteps.length} transactions for ${contract} were mined before this error: ${describeError(error)}`;
    throw new Error(`${summary}; run the same command to continue; it sends nothing twice`, {
      cause: error,
    });
  };
  const isFinal =
    !waitsForFinality || (await waitUntilFinal(rpc, app, viewBefore).catch(rethrowAfterSending));
  const { membership } = await readChain(rpc, desiredState, {
    isDeployed: contractExists,
    owner,
  }).catch(rethrowAfterSending);
  const nextStepsContext = { ...voter, dir, deployment, unknown, membership };
  return {
    exitCode: isDone(remainingSteps, operation, owner) && isFinal ? exitCode : exitCodes.failure,
    document: {
      ...plan,
      left: stepsToJson(remainingSteps, price),
      members: membersToJson(nextStepsContext),
    },
    text: [formatNextSteps(nextStepsContext), ...later, ...proposal].join("\n"),
  };
}

/** This is not refused, because only a rollout by hand can restart members while another one is lost. */
function findForgottenProvider(options: DeployOptions, { hosting }: Deployment): readonly string[] {
  if (hosting === undefined || options.hosting !== undefined) return [];
  const option = `--${hosting.provider}`;
  return [
    `${options.dir} was deployed with ${option}, and this run creates and updates no CVM: add ${option}, or change the CVMs yourself`,
  ];
}

/** Reads the folder and the chain, and plans the missing steps. */
async function prepare(rpc: Endpoint, options: DeployOptions) {
  const { prune, despiteSilence } = options;
  const gasPrice = await createViemActions(rpc).getGasPrice();
  // Twice the current price, so that a rising price does not stall transactions.
  const { priceMax: price = 2n * gasPrice } = options;
  if (gasPrice > price) throw new Error("gas has become more expensive than the plan allows");
  // The signer must be opened before the chain is read. See `Signer` for the reason.
  const signer = await openSigner(options, { rpc, priceMax: price });
  const resolved = await resolveOptions(rpc, options, signer?.address ?? null);
  const { appCompose, isDeployed, unknown } = resolved;
  const deployment = await locateContracts(rpc, resolved.deployment);

  const costs = await readStateCosts(rpc);
  requireAffordable(price, deployment.values, costs);
  const { funds, fundWarnings } = chooseFunds(options, deployment.values, gasPrice, costs);
  const composeHashes = [appCompose.hash, ...options.composeHash];
  const desiredState = { deployment, composeHashes, prune, despiteSilence, funds };
  const chainState = await readChain(rpc, desiredState, {
    isDeployed,
    owner: deployment.creation?.owner,
  });
  const { owner } = chainState.membership;
  if (
    options.owner !== undefined &&
    options.owner !== owner &&
    owner !== deployment.contracts.timelock
  ) {
    throw new UsageError(`the contract already exists, and its owner is ${owner}, not --owner`);
  }
  const planned = planDeployment(desiredState, chainState);
  const newTimelock = findNewTimelock(deployment, planned.steps);
  const routed = await routeThroughTimelock(
    rpc,
    planned.steps,
    signer?.address ?? null,
    newTimelock,
  );
  const rootRefusals = await confirmKmsRoot(desiredState, chainState, options);
  const prunings = await findScheduledPrunings(rpc, desiredState, chainState.membership);
  const refusals = [...rootRefusals, ...prunings, ...planned.refusals];
  const steps = adjustGas(routed.steps, costs);
  const unreachable = Object.keys(deployment.instances).map((name) => `${name}: ${unknown[name]}`);
  const problems = [...planned.problems, ...unreachable];
  return {
    signer,
    price,
    resolved: { ...resolved, deployment },
    desiredState,
    before: chainState.membership,
    steps,
    operation: routed.operation,
    refusals,
    problems,
    later: [...planned.later, ...formatOperation(routed.operation)],
    fundWarnings,
  };
}

/** A timelock that has yet to accept the contract holds nothing up, because the present owner can still act. */
function isDone(
  remaining: readonly Step[],
  operation: TimelockOperation | null,
  owner: Address,
): boolean {
  if (operation === null || operation.state === "ready") return remaining.length === 0;
  return operation.address !== owner && remaining.every(({ to }) => to === operation.address);
}

/**
 * Waits until this run's changes are final. It also waits for earlier changes, unless the endpoint shows that they are
 * final already.
 */
async function waitUntilFinal(
  rpc: Endpoint,
  app: App,
  viewBefore: string | null,
): Promise<boolean> {
  const view = await readKmsView(rpc, app, "latest");
  if (view === viewBefore) {
    const finalizedView = await readKmsView(rpc, app, "finalized").catch((error: unknown) => {
      printLine(
        `${rpc.name} cannot report whether earlier changes are final: ${describeError(error)}`,
      );
    });
    if (finalizedView === view) return true;
  }
  printLine(
    "All transactions are sent. Waiting for finality: it is safe to press Ctrl-C, and --no-wait skips this step.",
  );
  const problem = await awaitFinality(rpc, app, { log: printLine });
  if (problem !== null) printError(`error: ${problem}; run \`doctor --wait\` to keep waiting`);
  return problem === null;
}

/** @returns the options with which the founder signs, or null if they are unknown */
async function findFounderSigner(
  rpc: Endpoint,
  founder: Address | null,
  { options, signer }: { readonly options: DeployOptions; readonly signer: Address | null },
): Promise<Partial<SignerOptions> | null> {
  if (founder === null) return null;
  if (signer === founder) return options;
  // The founder's account is unlocked in a rehearsal, where there are no keystores.
  const isFounderUnlocked = options.unlocked !== undefined && (await isUnlocked(rpc, founder));
  return isFounderUnlocked ? { unlocked: founder } : null;
}

async function saveDeployment(
  dir: string,
  { deployment, appCompose, previousDeployment }: ResolvedOptions,
): Promise<void> {
  await writeDeployment(dir, deployment);
  await writeFiles(dir, deployment, appCompose, previousDeployment);
}

/**
 * The amount for each node's wallet, in wei. The default is capped at a node's maximum cost per transaction; --fund can
 * exceed that cap.
 */
function chooseFunds(
  { fund }: DeployOptions,
  values: ClusterValues,
  gasPrice: bigint,
  costs: StateCosts,
): { readonly funds: bigint; readonly fundWarnings: readonly string[] } {
  if (fund !== undefined) return { funds: fund, fundWarnings: [] };
  const { ANCHOR_EVERY_MS = "" } = values;
  const requiredFunds = gasPrice * walletGas(fundedDays, Number(ANCHOR_EVERY_MS) || null, costs);
  const fundsMax = transactionCostMax(values);
  if (requiredFunds <= fundsMax) return { funds: requiredFunds, fundWarnings: [] };
  const [capped, wanted] = [formatEther(fundsMax), formatEther(requiredFunds)];
  const warning = `wallets get ${capped}; ${fundedDays} days require ${wanted}: set the amount with --fund`;
  return { funds: fundsMax, fundWarnings: [warning] };
}
