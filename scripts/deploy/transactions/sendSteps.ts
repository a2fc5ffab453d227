/** Sends the missing transactions one at a time, because each may depend on the earlier ones. */
import type { Endpoint } from "../../../node/src/chain/endpoints/rpc.ts";
import type { Address } from "../../deploymentState/deployment.ts";
import { createViemActions } from "../../lib/viem.ts";
import type { Step } from "../plan/planTypes.ts";
import { describeTransactionError } from "./refusal.ts";
import { formatCall, formatEther } from "./report.ts";
import type { Signer } from "./signer.ts";

export type SendStepsOptions = {
  /** null: there is no signer, and all steps are only printed. */
  readonly signer: Pick<Signer, "address" | "send"> | null;
  readonly log: (text: string) => void;
  /** The list by which the user knows the steps' numbers, if it has further steps. Steps outside it are named. */
  readonly plan?: readonly Step[];
};

/**
 * Steps that the signer may not send are printed instead, so that the authorized account can send them from its wallet.
 * The call of a timelock's multisig is left to `withTimelockWait`, which prints it last.
 *
 * @returns the unsent steps, in order
 * @throws Error naming the step that was refused; the earlier steps are done
 */
export async function sendSteps(
  rpc: Endpoint,
  steps: readonly Step[],
  { signer, log, plan = steps }: SendStepsOptions,
): Promise<readonly Step[]> {
  const sendableSteps = filterSendable(steps, signer);
  if (signer !== null) await send(rpc, sendableSteps, signer, { log, plan });
  const unsentSteps = steps.filter((step) => !sendableSteps.includes(step));
  const unsentBySender = unsentSteps
    .filter(({ by }) => by !== "the timelock's multisig")
    .map((step) => [signer === null ? "the signer" : step.by, step] as const);
  for (const sender of new Set(unsentBySender.map(([by]) => by))) {
    log(`\nTo be sent by ${sender}:`);
    for (const [by, step] of unsentBySender) if (by === sender) log(formatCall(step));
  }
  return unsentSteps;
}

/** The steps that the signer may send. */
export function filterSendable(
  steps: readonly Step[],
  signer: Pick<Signer, "address"> | null,
): readonly Step[] {
  return steps.filter(({ by }) => signer !== null && (by === "anyone" || by === signer.address));
}

async function send(
  rpc: Endpoint,
  steps: readonly Step[],
  signer: Pick<Signer, "address" | "send">,
  { log, plan }: Required<Pick<SendStepsOptions, "log" | "plan">>,
): Promise<void> {
  for (const step of steps) {
    const refuse = (error: unknown): never => {
      throw new Error(`cannot ${step.what}: ${describeTransactionError(error)}`, { cause: error });
    };
    await simulate(rpc, step, signer.address).catch(refuse);
    const { hash, gasUsed, price } = await signer.send(step).catch(refuse);
    if (step.creates !== undefined && !(await hasCode(rpc, step.creates))) {
      refuse(new Error(`${hash} was mined, and ${rpc.name} shows no contract there`));
    }
    const label = plan.includes(step) ? plan.indexOf(step) + 1 : `${step.what}:`;
    log(`  ${label} done, for ${formatEther(gasUsed * price + step.value)}: ${hash}`);
  }
}

export async function hasCode(rpc: Endpoint, address: Address): Promise<boolean> {
  return (await createViemActions(rpc).getCode({ address })) !== undefined;
}

/** Simulates a step with eth_call: a revert costs nothing, and gives the contract's own error. */
async function simulate(rpc: Endpoint, { to, data, value }: Step, from: Address): Promise<void> {
  await createViemActions(rpc).call({ account: from, to, data, value });
}
