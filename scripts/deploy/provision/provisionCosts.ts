/** The transactions of a whole run with a provider, and whether the operator can pay for them and for the CVMs. */
import type { Endpoint } from "../../../node/src/chain/endpoints/rpc.ts";
import { createViemActions } from "../../lib/viem.ts";
import { listSeats } from "../plan/invitations.ts";
import type { FutureStep } from "../plan/planTypes.ts";
import { addDataFees, gasLimits } from "../transactions/gas.ts";
import { formatEther, stepCost } from "../transactions/report.ts";
import type { ProvisionPlan } from "./provisionPlan.ts";

export type PlannedTransaction = { readonly what: string; readonly costWeiMax: bigint };

export function listTransactions(plan: ProvisionPlan): readonly PlannedTransaction[] {
  const { steps, admissions, price, dataFee } = plan.chain;
  const listings = addDataFees(listLaterListings(plan), dataFee);
  return [...steps, ...admissions, ...listings].map((step) => ({
    what: step.what,
    costWeiMax: stepCost(step, price),
  }));
}

export function sumCosts(transactions: readonly PlannedTransaction[]): bigint {
  return transactions.reduce((sum, { costWeiMax }) => sum + costWeiMax, 0n);
}

/** Otherwise the CVMs might be running, and billed, when the ether runs out. */
export async function requireBalance(rpc: Endpoint, plan: ProvisionPlan): Promise<void> {
  const payer = plan.chain.signer?.address;
  if (payer === undefined) return;
  const costWei = sumCosts(listTransactions(plan));
  const balance = await createViemActions(rpc).getBalance({ address: payer });
  if (balance >= costWei) return;
  throw new Error(
    `${payer} has ${formatEther(balance)}, and the plan may cost ${formatEther(costWei)}: send it more ether`,
  );
}

export async function findLimitProblems({
  rollout: { provider, members },
  choices: { hosting },
  cvms,
}: ProvisionPlan): Promise<readonly string[]> {
  const ids = members.map((name) => hosting.members[name]?.cvm ?? null);
  const { length } = ids.filter((id) => id === null);
  const problems = length === 0 ? [] : await provider.findLimitProblems(length, cvms);
  const unused = cvms
    .filter(({ id }) => !ids.includes(id))
    .map(({ id, machine, state }) => `${id} on ${machine} (${state})`);
  if (problems.length === 0 || unused.length === 0) return problems;
  return [
    ...problems,
    `these CVMs of former members count against the limits: ${unused.join(", ")}. Deleting one also deletes its disk, so begin with those that are lost`,
  ];
}

/** The changes of the allowlists that must wait for the CVMs. */
function listLaterListings(plan: ProvisionPlan): readonly FutureStep[] {
  const { choices, deployment, formerHashes } = plan;
  const timelockGas =
    deployment.timelock === undefined ? 0n : gasLimits.timelockOperation + gasLimits.timelockCall;
  const pins = [
    ...plan.newcomers.map((name) => `allow the device of ${name}, once it has booted`),
    ...listSeats(deployment).flatMap(([name, { devices }]) =>
      devices.map((id) => `allow the device ${id}, for ${name}`),
    ),
  ];
  return [
    ...((choices.anyDevice ?? deployment.devices === "any")
      ? [...pins, "then allow no other devices"]
      : []),
    ...formerHashes.map((hash) => `at the end, no longer allow the compose hash ${hash}`),
    ...plan.formerImages.map((hash) => `at the end, no longer allow the OS image ${hash}`),
  ].map((what) => ({ what, value: 0n, gas: gasLimits.listing + timelockGas }));
}
