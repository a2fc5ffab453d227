/** Sends the missing transactions one after the other: each may need those before it. */
import type { Endpoint } from "../../../node/src/chain/endpoints/rpc.ts";
import { viemAt } from "../../lib/viem.ts";
import type { Address } from "./deployment.ts";
import type { Step } from "./plan.ts";
import { refusalOf } from "./refusal.ts";
import { callText, etherText } from "./report.ts";
import type { Signer } from "./signer.ts";

export type Hands = {
  /** null: nobody signs here. */
  readonly signer: Pick<Signer, "address" | "send"> | null;
  readonly tell: (text: string) => void;
};

/**
 * Steps that the signer may not send are printed, for the wallet of the account that may.
 *
 * @returns those steps, in order
 * @throws Error naming the step that was refused; those before it are done
 */
export async function carryOut(
  rpc: Endpoint,
  steps: readonly Step[],
  { signer, tell }: Hands,
): Promise<readonly Step[]> {
  const own = stepsFor(steps, signer);
  if (signer !== null) await send(rpc, own, signer, tell);
  const others = steps.filter((step) => !own.includes(step));
  const left = others.map((step) => [signer === null ? "whoever signs" : step.by, step] as const);
  for (const who of new Set(left.map(([by]) => by))) {
    tell(`\nLeft for ${who}:`);
    for (const [by, step] of left) if (by === who) tell(callText(step));
  }
  return others;
}

/** The steps that the signer may send. */
export function stepsFor(
  steps: readonly Step[],
  signer: Pick<Signer, "address"> | null,
): readonly Step[] {
  return steps.filter(({ by }) => signer !== null && (by === "anyone" || by === signer.address));
}

async function send(
  rpc: Endpoint,
  steps: readonly Step[],
  signer: Pick<Signer, "address" | "send">,
  tell: Hands["tell"],
): Promise<void> {
  for (const [at, step] of steps.entries()) {
    const refuse = (error: unknown): never => {
      throw new Error(`cannot ${step.what}: ${refusalOf(error)}`, { cause: error });
    };
    await rehearse(rpc, step, signer.address).catch(refuse);
    const { hash, gasUsed, price } = await signer.send(step).catch(refuse);
    if (step.creates !== undefined && !(await hasCode(rpc, step.creates))) {
      refuse(new Error(`${hash} was mined, and ${rpc.name} shows no contract there`));
    }
    tell(`  ${at + 1} done, for ${etherText(gasUsed * price + step.value)}: ${hash}`);
  }
}

export async function hasCode(rpc: Endpoint, address: Address): Promise<boolean> {
  return (await viemAt(rpc).getCode({ address })) !== undefined;
}

/** Tries a step without sending it: a refusal is free, and has the contract's own words. */
async function rehearse(rpc: Endpoint, { to, data, value }: Step, from: Address): Promise<void> {
  await viemAt(rpc).call({ account: from, to, data, value });
}
