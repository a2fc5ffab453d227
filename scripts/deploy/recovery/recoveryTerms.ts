/** Chooses the parts of a declaration that must stay the same from run to run, while it waits for the owner. */

import type { Endpoint } from "../../../node/src/chain/endpoints/rpc.ts";
import { membershipReader } from "../../contracts/membership.ts";
import type { NamedToken } from "../../contracts/namedTokens.ts";
import { isPlainTimelock } from "../../contracts/plainTimelock.ts";
import { timelockControllerAbi as abi } from "../../contracts/timelockController.ts";
import type { Address, Bytes32, UnfinishedRecovery } from "../../deploymentState/deployment.ts";
import { UsageError } from "../../lib/command.ts";
import { createViemActions } from "../../lib/viem.ts";
import { isMemberName } from "../plan/invitations.ts";
import type { DesiredState } from "../plan/planTypes.ts";
import { readReadySeconds, type TimelockOperation } from "../transactions/timelockSteps.ts";
import { findVoteContracts } from "../transactions/votes.ts";

/** The contract accepts a declaration in the 30 days before its expiry. One day is left for endpoints that lag. */
const validSeconds = 29 * 86_400;
/** Time enough to mine a transaction. */
const marginSeconds = 600;

type TermsQuery = {
  readonly deployment: DesiredState["deployment"];
  /** The terms of an earlier run for the same recovery. */
  readonly earlier: UnfinishedRecovery | undefined;
  readonly ticketHash: Bytes32;
  readonly signer: Address | null;
  /** The result of `listOwnHolders`. */
  readonly lenders: readonly Address[];
};

export async function chooseRecoveryTerms(
  rpc: Endpoint,
  { deployment, earlier, ticketHash, signer, lenders }: TermsQuery,
): Promise<UnfinishedRecovery> {
  const { getBlock, getCode, readContract } = createViemActions(rpc);
  const reader = membershipReader(rpc, deployment.contract);
  const owner = (await reader.owner()) as Address;
  const isTimelock = isPlainTimelock(await getCode({ address: owner }));
  const nowSeconds = Number((await getBlock()).timestamp);
  const delay = isTimelock
    ? await readContract({ address: owner, abi, functionName: "getMinDelay" })
    : 0n;
  const soonestSeconds = nowSeconds + Number(delay);
  const expirySeconds = soonestSeconds + validSeconds;
  if (earlier !== undefined) {
    const scheduled = earlier.operation && (await readReadySeconds(rpc, earlier.operation));
    const executedSeconds = Math.max(nowSeconds, scheduled ?? soonestSeconds);
    if (executedSeconds + marginSeconds > earlier.expirySeconds)
      return { ticketHash, expirySeconds, holder: earlier.holder };
    return { ...earlier, ticketHash };
  }
  // If an owner with a delay held the tokens, lending them would take a second delay.
  const isDelayed = isTimelock || owner === findVoteContracts(deployment)?.timelock;
  if (!isDelayed) return { ticketHash, expirySeconds, holder: owner };
  const [holder, second] = signer === null ? lenders.filter((one) => one !== owner) : [signer];
  if (holder !== undefined && second === undefined) return { ticketHash, expirySeconds, holder };
  throw new UsageError(
    "the members' tokens do not show which account should get the new ones: expected that account as the signer, in place of --calldata",
  );
}

/**
 * The holders of the tokens of the folder's members. If an old copy of the folder lists none of the present members, this
 * takes all tokens with a member's name.
 */
export function listOwnHolders(
  { members, invited = {}, tokenHolder }: DesiredState["deployment"],
  tokens: readonly NamedToken[],
): readonly Address[] {
  if (tokenHolder !== undefined) return [tokenHolder];
  const wallets: readonly unknown[] = Object.values(members);
  const uninvited = tokens.filter(({ name }) => !Object.hasOwn(invited, name));
  const lent = uninvited.filter(({ wallet }) => wallets.includes(wallet));
  const own = lent.length > 0 ? lent : uninvited.filter(({ name }) => isMemberName(name));
  return [...new Set(own.map(({ holder }) => holder as Address))];
}

/**
 * Anyone can execute a scheduled operation, and the earlier one would be ready first.
 *
 * @returns the deployment with the operation that declares its recovery, and a refusal if another one is scheduled
 */
export async function recordOperation(
  rpc: Endpoint,
  deployment: DesiredState["deployment"],
  operation: TimelockOperation | null,
): Promise<{
  readonly deployment: DesiredState["deployment"];
  readonly refusals: readonly string[];
}> {
  const { recovery } = deployment;
  if (recovery?.unfinished === undefined || operation === null) return { deployment, refusals: [] };
  const { address, id } = operation;
  const earlier = recovery.unfinished.operation;
  if (
    earlier?.address === address &&
    earlier.id !== id &&
    (await readReadySeconds(rpc, earlier)) !== null
  ) {
    const refusal =
      `the timelock ${address} is scheduled to declare this recovery with another backup, or other members, machines or code: ` +
      "repeat that run's options. If an upgrade was withdrawn since, pass the release, the values and the image from before it. " +
      `Otherwise have the multisig call cancel(${earlier.id}) first, which costs another delay`;
    return { deployment, refusals: [refusal] };
  }
  const unfinished = { ...recovery.unfinished, operation: { address, id } };
  return { deployment: { ...deployment, recovery: { ...recovery, unfinished } }, refusals: [] };
}
