/**
 * The seats of other holders. The folder says which ones the owner wants. An invitation's token is the one with its name,
 * whoever holds it now, and a name gets only one token between two recoveries. This file does no I/O.
 */
import * as AbiFunction from "ox/AbiFunction";
import { membershipAbi } from "../../../node/src/chain/abi/membership.abi.ts";
import type { NamedToken } from "../../contracts/namedTokens.ts";
import { encodeMint } from "../../contracts/tokens.ts";
import {
  type Address,
  type Bytes32,
  type Deployment,
  type Invitation,
  listDevices,
} from "../../deploymentState/deployment.ts";
import type { Membership } from "../../deploymentState/membership.ts";
import { UsageError } from "../../lib/command.ts";
import type { DeployOptions } from "../options.ts";
import { gasLimits } from "../transactions/gas.ts";
import type { RunningMember } from "./allowlists.ts";
import type { DesiredState, Step } from "./planTypes.ts";

type Invited = Pick<Deployment, "invited">;

export function isMemberName(name: string): boolean {
  return /^node\d+$/.test(name);
}

/** The invitations that are not revoked, with their names. */
export function listSeats({ invited = {} }: Invited): readonly (readonly [string, Invitation])[] {
  return Object.entries(invited).filter(([, { revoked }]) => !revoked);
}

/** The devices that invitations have had, and that the folder no longer needs. */
export function listFormerDevices(deployment: Deployment): readonly Bytes32[] {
  const needed = listDevices(deployment);
  const all = Object.values(deployment.invited ?? {}).flatMap(({ devices, formerDevices = [] }) => [
    ...formerDevices,
    ...devices,
  ]);
  return [...new Set(all)].filter((device) => !needed.includes(device));
}

/** @param name a token's name, or `token-ID` @returns those that are not revoked */
export function findLiveTokens(tokens: readonly NamedToken[], name: string): readonly NamedToken[] {
  return tokens.filter((one) => !one.revoked && [one.name, `token-${one.id}`].includes(name));
}

/** The tokens that `--remove` has named, and that the contract has yet to revoke. */
export function listRevocations(
  { invited = {} }: Invited,
  tokens: readonly NamedToken[] = [],
): readonly NamedToken[] {
  return Object.keys(invited).flatMap((name) =>
    invited[name]?.revoked ? findLiveTokens(tokens, name) : [],
  );
}

/** Follows sales, and revocations that were made without this folder. */
export function updateInvitations(
  { invited }: Invited,
  tokens: readonly NamedToken[],
): Deployment["invited"] {
  const entries = Object.entries(invited ?? {}).map(([name, invitation]) => {
    const [live] = findLiveTokens(tokens, name);
    if (live !== undefined) return [name, { ...invitation, holder: live.holder }];
    const isRevoked = tokens.some((token) => token.name === name);
    return [name, isRevoked ? { ...invitation, revoked: true } : invitation];
  });
  return invited && Object.fromEntries(entries);
}

/** Applies `--invite` and `--remove`. @param tokens all that are not void @throws UsageError */
export function chooseInvitations(
  deployment: Pick<Deployment, "invited" | "members">,
  { invite = {}, revoke = [] }: Pick<DeployOptions, "invite" | "revoke">,
  tokens: readonly NamedToken[],
): Deployment["invited"] {
  const invited = new Map(Object.entries(updateInvitations(deployment, tokens) ?? {}));
  for (const [name, { holder, devices }] of Object.entries(invite)) {
    requireInvitable(name, holder, tokens);
    const { devices: before = [], formerDevices: earlier = [] } = invited.get(name) ?? {};
    const formerDevices = [...earlier, ...before].filter((device) => !devices.includes(device));
    invited.set(name, { holder, devices, ...(formerDevices.length > 0 && { formerDevices }) });
  }
  for (const text of revoke) {
    const named = tokens.filter(({ id, name }) => [name, `token-${id}`].includes(text));
    const [token, second] = named.toSorted((a, b) => Number(a.revoked) - Number(b.revoked));
    const name = [text, token?.name ?? ""].find((one) => invited.has(one)) ?? `token-${token?.id}`;
    const invitation = invited.get(name) ?? (token && { holder: token.holder as Address });
    if (invitation === undefined) {
      const known = [...Object.keys(deployment.members), ...invited.keys()].join(", ");
      throw new UsageError(
        `--remove names ${text}: expected one of ${known}, or another holder's token by its name or as token-ID`,
      );
    }
    if (second?.revoked === false && !invited.has(text))
      throw new UsageError(`several tokens are named ${text}: expected --remove token-ID`);
    if (Object.hasOwn(invite, name))
      throw new UsageError(`--invite and --remove both name ${name}: expected only one of them`);
    invited.set(name, { devices: [], ...invitation, revoked: true });
  }
  return invited.size === 0 ? undefined : Object.fromEntries(invited);
}

function requireInvitable(name: string, holder: Address, tokens: readonly NamedToken[]): void {
  const [live] = findLiveTokens(tokens, name);
  if (live === undefined && tokens.some((token) => token.name === name))
    throw new UsageError(`the token ${name} was revoked: expected --invite with a new name`);
  if (live === undefined || live.holder === holder) return;
  throw new UsageError(
    `${live.holder} holds the token ${name}, not ${holder}: expected --invite with that address, or with a new name for another seat. ` +
      `Only its holder can transfer the token, and --remove ${name} revokes it`,
  );
}

/** They follow the owner's own mints, whose ids therefore do not depend on them. */
export function invitationSteps(
  { deployment, removedDevices = [], withheldSeats = [] }: DesiredState,
  { owner, devices: allowed, invitedTokens = [] }: Membership,
  runningMembers: readonly RunningMember[],
): readonly Step[] {
  const call = { by: owner, to: deployment.contract, value: 0n, gas: gasLimits.listing } as const;
  const settled = [...(deployment.devices === "any" ? [] : deployment.devices), ...removedDevices];
  const missing = new Set(
    listDevices(deployment).filter((id) => !allowed.includes(id) && !settled.includes(id)),
  );
  const seats = listSeats(deployment).flatMap(([name, { holder, devices }]) => {
    const what = `mint the token ${name}, for ${holder}`;
    const mint = { ...call, what, data: encodeMint(holder, name), gas: gasLimits.mint };
    const additions = devices
      .filter((id) => missing.delete(id))
      .map((id) => ({
        ...call,
        what: `allow the device ${id}, for ${name}`,
        data: AbiFunction.encodeData(membershipAbi, "addDevice", [id]),
      }));
    const isDue = findLiveTokens(invitedTokens, name).length === 0 && !withheldSeats.includes(name);
    return isDue ? [mint, ...additions] : additions;
  });
  const revocations = listRevocations(deployment, invitedTokens).map(({ id, holder }) => ({
    ...call,
    what: `revoke token ${id}, of ${holder}`,
    data: AbiFunction.encodeData(membershipAbi, "revoke", [id]),
    gas: gasLimits.revoke,
  }));
  const used = runningMembers.map(({ measurements: it }) => "deviceId" in it && it.deviceId);
  const removals = listFormerDevices(deployment)
    .filter((id) => allowed.includes(id) && !used.includes(id))
    .map((id) => ({
      ...call,
      what: `no longer allow the device ${id}`,
      data: AbiFunction.encodeData(membershipAbi, "removeDevice", [id]),
    }));
  return [...seats, ...revocations, ...removals];
}

/** For the end of a run: what the owner does next, and what the holders do who run no member yet. */
export function formatInvitationHint(
  dir: string,
  deployment: Invited,
  { invitedTokens = [] }: Pick<Membership, "invitedTokens">,
): readonly string[] {
  const unused = listSeats(deployment)
    .filter(([name]) => !findLiveTokens(invitedTokens, name).some(({ isInUse }) => isInUse))
    .map(([name, { holder }]) => `${name} (${holder})`);
  if (unused.length === 0) return [];
  return [
    `These invited holders run no member yet: ${unused.join(", ")}.`,
    `Commit the folder ${dir}. Once the cluster serves, each of them runs this in a clone of your repository:`,
    "  npx dstack-cluster join --vmm URL… --account NAME",
  ];
}
