/** Finds the reasons against a deployment's invitations and revocations, and the invitations that must wait. */
import * as AbiFunction from "ox/AbiFunction";
import { membershipAbi } from "../../../node/src/chain/abi/membership.abi.ts";
import { contractRevision } from "../../../node/src/chain/contract/version.ts";
import { type Endpoint, RpcRefusal } from "../../../node/src/chain/endpoints/rpc.ts";
import { quorumSize } from "../../../node/src/consensus/state/quorum.ts";
import { decodeData } from "../../../node/src/lib/abiDecoding.ts";
import { membershipReader } from "../../contracts/membership.ts";
import { type Address, memberName } from "../../deploymentState/deployment.ts";
import type { Membership } from "../../deploymentState/membership.ts";
import { createViemActions } from "../../lib/viem.ts";
import { decodeCall } from "../../verify/timelock/describeCall.ts";
import { fetchMemberState } from "../cvms/memberState.ts";
import type { DeployOptions } from "../options.ts";
import { maxMembers } from "../plan/creation.ts";
import { findLiveTokens, listRevocations, listSeats } from "../plan/invitations.ts";
import type { DesiredState } from "../plan/planTypes.ts";
import { chooseHolder } from "../plan/tokens.ts";
import type { ScheduledRecovery } from "../recovery/scheduledRecovery.ts";
import type { Goal } from "../transactions/timelockConflicts.ts";

type Deployment = DesiredState["deployment"];

const mint = AbiFunction.fromAbi(membershipAbi, "mintNodeAccess");
const receive = AbiFunction.from("function onERC721Received(address, address, uint256, bytes)");
/** From this revision on, a mint runs no code of the token's holder. */
const plainMintRevision = 5;

/** @param earlier the folder's invitations before this run */
export async function findInvitationRefusals(
  rpc: Endpoint,
  deployment: Deployment,
  membership: Membership,
  { invite = {} }: DeployOptions,
  earlier: Deployment["invited"] = {},
): Promise<readonly string[]> {
  const { contract, members, contracts, devices, hosting } = deployment;
  const { owner, invitedTokens = [] } = membership;
  const own = [owner, contract, contracts.timelock, chooseHolder(deployment, membership)];
  const refusals: string[] = [];
  for (const [name, invitation] of Object.entries(invite)) {
    if (own.includes(invitation.holder) || memberName(members, invitation.holder) !== null)
      refusals.push(
        `--invite ${name} names your own account, ${invitation.holder}: expected another holder's, or --members for a member of your own`,
      );
    // With a provider, any device is allowed only until the first members have shown theirs.
    if (invitation.devices.length === 0 && (devices !== "any" || hosting !== undefined))
      refusals.push(
        `only listed devices may run members: expected --invite ${name}=${invitation.holder},0xDEVICE, with the device id of the holder's host`,
      );
  }
  const seats = listSeats(deployment);
  const count = Object.keys(members).length + seats.length;
  if (count > maxMembers)
    refusals.push(
      `with the invited ones there are ${count} members: expected at most ${maxMembers}`,
    );
  for (const [name, { holder }] of seats) {
    // This catches a wrong address. What a holder does with its account later must not stop the owner's runs.
    const isNew = Object.hasOwn(invite, name) && earlier[name]?.holder !== holder;
    if (!isNew || findLiveTokens(invitedTokens, name).length > 0) continue;
    if (await canReceive(rpc, { contract, owner, holder })) continue;
    refusals.push(
      `the contract ${holder} cannot receive the token ${name}: expected --invite with an account that accepts ERC-721 tokens`,
    );
  }
  return refusals;
}

/**
 * An older contract calls the holder's code in a mint, and any account can get code at any time. A mint that reverts takes the
 * other calls of its operation with it, so a recovery that waits for a delay must have none for other holders.
 *
 * @returns by the invitations' names, why their tokens are not minted in this run
 */
export async function findWithheldSeats(
  rpc: Endpoint,
  deployment: Deployment,
  { owner, invitedTokens = [] }: Membership,
  scheduled?: ScheduledRecovery | null,
): Promise<ReadonlyMap<string, string>> {
  const { contract, creation, recovery } = deployment;
  const withheld = new Map<string, string>();
  const seats = listSeats(deployment).filter(
    ([name]) => findLiveTokens(invitedTokens, name).length === 0,
  );
  if (seats.length === 0 || creation !== undefined) return withheld;
  if ((await contractRevision(rpc, contract)) >= plainMintRevision) return withheld;
  // Only an owner with a delay has another account hold the new tokens.
  const isDelayed = (recovery?.unfinished?.holder ?? owner) !== owner;
  for (const [name, { holder }] of seats) {
    if (isDelayed && !scheduled?.seats.some((seat) => seat.name === name))
      withheld.set(
        name,
        `The token ${name} is minted after the recovery, which its holder could otherwise block: then run deploy without --recover.`,
      );
    else if (!(await canReceive(rpc, { contract, owner, holder })))
      withheld.set(
        name,
        `The token ${name} is not minted, because ${holder} accepts no ERC-721 tokens: pass --invite with another account, or --remove ${name}.`,
      );
  }
  return withheld;
}

async function canReceive(
  rpc: Endpoint,
  { contract, owner, holder }: Record<"contract" | "owner" | "holder", Address>,
): Promise<boolean> {
  if ((await createViemActions(rpc).getCode({ address: holder })) === undefined) return true;
  const data = AbiFunction.encodeData(receive, [owner, `0x${"00".repeat(20)}`, 1n, "0x"]);
  try {
    const response = await rpc.call("eth_call", [{ from: contract, to: holder, data }, "latest"]);
    return `${response}`.startsWith(AbiFunction.getSelector(receive));
  } catch (error) {
    if (error instanceof RpcRefusal && error.kind === "answer") return false;
    throw error;
  }
}

/** A revoked member is cut off at once, but counts towards the size of a quorum until the others have removed it. */
export async function findRevocationRefusals(
  rpc: Endpoint,
  deployment: Deployment,
  { invitedTokens, mandate }: Membership,
): Promise<readonly string[]> {
  const tokens = listRevocations(deployment, invitedTokens).filter(({ isInUse }) => isInUse);
  if (tokens.length === 0 || mandate === 0) return [];
  const { members } = await membershipReader(rpc, deployment.contract).membership();
  const staying = members.filter(
    ({ tokenId, revoked }) => !revoked && !tokens.some(({ id }) => id === tokenId),
  );
  const states = await Promise.all(staying.map(({ endpoint }) => fetchMemberState(endpoint)));
  const healthyCount = states.filter(({ problem }) => problem === null).length;
  const needed = quorumSize(members.length);
  if (healthyCount >= needed) return [];
  return [
    `revoking token ${tokens.map(({ id }) => id).join(" and ")} would leave ${healthyCount} of ${members.length} members healthy, and the cluster needs ${needed}: ` +
      "first repair or add members, revoke fewer tokens at once, or ask the holder to run `dstack-cluster leave`",
  ];
}

/** Adds to a goal that no other operation mints a token with an invitation's name. */
export function withSingleMints(goal: Goal, { invited = {}, founder }: Deployment): Goal {
  // The command cannot tell its own proposal from the other operations of a governance.
  if (founder !== null) return goal;
  return {
    ...goal,
    findUndoing(call) {
      const isMint = call.to === goal.contract && decodeCall([mint], call.data) !== null;
      const [holder, name = ""] = isMint ? decodeData(mint, call.data) : [];
      if (!Object.hasOwn(invited, name)) return goal.findUndoing?.(call) ?? null;
      return `mint the token ${name} for ${holder?.toLowerCase()}, on other terms than this run's`;
    },
  };
}
