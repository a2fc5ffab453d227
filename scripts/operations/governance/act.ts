/** Takes part in votes. The ways to sign are those of `deploy`. */
import type { Endpoint } from "../../../node/src/chain/endpoints/rpc.ts";
import { developer } from "../../contracts/deploymentBook.ts";
import { findDevelopmentGovernance, readGovernanceAddresses } from "../../contracts/governance.ts";
import { exitCodes, type Result, UsageError } from "../../lib/command.ts";
import { viemAt } from "../../lib/viem.ts";
import { findChain, findContract } from "../../target/find.ts";
import { confirmAndSend } from "../deploy/confirmAndSend.ts";
import type { Step } from "../deploy/planTypes.ts";
import { openSigner, type Signer, type SignerOptions } from "../deploy/signer.ts";
import type { Place } from "../jobs/open.ts";
import { optionsText } from "./again.ts";
import { type Governed, lengthText } from "./ask.ts";
import { casting, signBallot, stakingBySignature } from "./bySignature.ts";
import { carryThrough } from "./carry.ts";
import { idBy, phaseOf } from "./proposals.ts";
import { proposing } from "./propose.ts";
import { stakeSteps } from "./stakes.ts";
import type { Act, Signing } from "./tasks.ts";
import { carrying, readyIn, voteTimes, voting } from "./votes.ts";

type Wanted = {
  readonly steps: readonly Step[];
  /** The proposal's id. */
  readonly id?: bigint;
};

const callMsMax = 30_000;

/** @throws UsageError, ChangeError; Error with the contract's reason to refuse */
export async function act(
  where: Place,
  { act, signing }: { readonly act: Act; readonly signing: Signing },
): Promise<Result> {
  const { yes, governance: _, ...signer } = signing;
  const { rpc, address } = await placeOf(where, signing.governance);
  const by = where.rpc === undefined ? localSigner(signer) : signer;
  const isDevelopment = where.rpc === undefined || by.unlocked !== undefined;
  if (isDevelopment) await mine(rpc);
  const at = { rpc, parts: await readGovernanceAddresses(rpc, address) };
  const price = 2n * (await viemAt(rpc).getGasPrice());
  const signs = await openSigner(by, { rpc, priceMax: price });
  if (act.kind === "vote" && act.sign) {
    return await signBallot({ id: await idBy(act.id, at), side: act.side }, at, signs);
  }
  if (act.kind === "carry" && act.wait) {
    const proposalId = await idBy(act.id, at);
    return await carryThrough(proposalId, at, {
      mine: async () => (isDevelopment ? await mine(rpc) : undefined),
      send: (step, isAgreed) =>
        confirmAndSend(
          rpc,
          [step],
          { signer: signs, price, yes: yes || isAgreed },
          { id: String(proposalId) },
        ),
    });
  }
  const { steps, id } = await wantedBy(act, at, signs);
  const about = id === undefined ? {} : { id: String(id) };
  const result = await confirmAndSend(rpc, steps, { signer: signs, price, yes }, about);
  if (id === undefined || result.text !== undefined) return result;
  const isDone = result.exitCode === exitCodes.done;
  const again = optionsText(where, { ...signing, governance: address });
  const text = await nextText({ kind: act.kind, id, isDone, again }, at).catch(
    (error: Error) =>
      `It is sent. The proposal's id is ${id}; its state is not known: ${error.message}`,
  );
  return { ...result, text };
}

/** @throws UsageError, ChangeError if it is not clear which governance is meant */
export async function placeOf(where: Place, governance: string | undefined) {
  if (governance !== undefined)
    return { rpc: await findChain(where, callMsMax), address: governance };
  if (where.rpc !== undefined)
    throw new UsageError("expected --governance beside --rpc: whose votes");
  const { rpc, contract } = await findContract(where, callMsMax);
  return { rpc, address: await findDevelopmentGovernance(rpc, contract) };
}

/** Takes the account that has all tokens, if no other is named. */
function localSigner(signer: SignerOptions): SignerOptions {
  const { passwordFile: _, ...ways } = signer;
  const isNamed = Object.values(ways).some((way) => way !== undefined && way !== false);
  return isNamed ? signer : { ...signer, unlocked: developer };
}

/** A development chain makes no block, and so has no later time, until one is requested. */
export async function mine(rpc: Endpoint): Promise<void> {
  await rpc.call("evm_mine", []);
}

async function wantedBy(act: Act, at: Governed, signer: Signer | null): Promise<Wanted> {
  const account = signer?.address ?? null;
  if (act.kind === "cast") {
    const { id, step } = await casting(act.file, at);
    return { id, steps: [step] };
  }
  if (act.kind === "propose") {
    const { id, step } = await proposing(act, at, account);
    return { id, steps: [step] };
  }
  if (act.kind === "vote") {
    const id = await idBy(act.id, at);
    return { id, steps: [await voting({ id, side: act.side }, at, account)] };
  }
  if (act.kind === "carry") {
    const id = await idBy(act.id, at);
    return { id, steps: [await carrying(act.id, at)] };
  }
  const steps = await stakeSteps(act, at, account);
  if (act.kind !== "stake" || signer === null) return { steps };
  return { steps: [await stakingBySignature(act.amount, at, signer)] };
}

type Next = {
  readonly kind: Act["kind"];
  readonly id: bigint;
  /** Whether the transaction was sent. */
  readonly isDone: boolean;
  /** Options that the next command needs as well. */
  readonly again: string;
};

/** Says what to do next, and when. */
async function nextText({ kind, id, isDone, again }: Next, at: Governed): Promise<string> {
  const command = (what: string) => `npx dstack-cluster governance ${what}${again}`;
  if (!isDone) return `The proposal's id is ${id}.`;
  if (kind === "carry") {
    if ((await phaseOf(id, at)) !== "queued") return "It is done.";
    const left = lengthText(Math.max(1, await readyIn(id, at)));
    return `It can be done in ${left}, by the same command: ${command(`carry ${id}`)}`;
  }
  const { beginsIn, endsIn } = await voteTimes(id, at);
  const carry = `To have it done then: ${command(`carry ${id} --wait`)}`;
  if (kind === "vote" || kind === "cast") return `The vote ends in ${lengthText(endsIn)}. ${carry}`;
  return [
    `The proposal's id is ${id}.`,
    `Its vote begins in ${lengthText(Math.max(1, beginsIn))}, and ends in ${lengthText(endsIn)}.`,
    `To vote: ${command(`vote ${id} for`)}`,
    carry,
  ].join("\n");
}
