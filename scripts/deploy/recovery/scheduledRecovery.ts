/**
 * Reads a scheduled recovery back from the timelock. Planned again, it might get other calls, and so another delay: an entry
 * may have been allowed meanwhile, or the folder may be a copy from before. If the endpoint withholds the operation's events,
 * the recovery is still found as long as its calls stay the same.
 */

import * as AbiFunction from "ox/AbiFunction";
import { membershipAbi } from "../../../node/src/chain/abi/membership.abi.ts";
import type { Endpoint } from "../../../node/src/chain/endpoints/rpc.ts";
import { decodeData } from "../../../node/src/lib/abiDecoding.ts";
import type { Address, Bytes32, UnfinishedRecovery } from "../../deploymentState/deployment.ts";
import { decodeCall } from "../../verify/timelock/describeCall.ts";
import { listPending } from "../../verify/timelock/listPending.ts";
import type { PendingCall } from "../../verify/timelock/pendingTypes.ts";
import { isMemberName } from "../plan/invitations.ts";
import type { Step } from "../plan/planTypes.ts";
import { gasLimits } from "../transactions/gas.ts";

export type ScheduledRecovery = {
  readonly terms: UnfinishedRecovery;
  readonly tokenNames: readonly string[];
  /** The invitations' tokens that it mints. */
  readonly seats: readonly { readonly name: string; readonly holder: Address }[];
  readonly calls: readonly PendingCall[];
};

const declareRecovery = AbiFunction.fromAbi(membershipAbi, "declareRecovery");
const mint = AbiFunction.fromAbi(membershipAbi, "mintNodeAccess");
const additions = (["addComposeHash", "addDevice", "addOsImageHash"] as const).map((name) =>
  AbiFunction.fromAbi(membershipAbi, name),
);

/** @returns the newest operation that declares this recovery with this backup; null if none is found */
export async function findScheduledRecovery(
  rpc: Endpoint,
  contract: Address,
  wanted: { readonly number: number; readonly ticketHash: Bytes32 },
): Promise<ScheduledRecovery | null> {
  const { operations, owners } = await listPending([rpc], { contract });
  const [owner] = owners;
  if (owner?.timelock?.code !== "plain") return null;
  for (const { timelock, id, calls } of operations.toReversed()) {
    if (timelock !== owner.address || id === null || !calls?.every(({ to }) => to === contract))
      continue;
    const [first] = calls;
    if (first === undefined || decodeCall([declareRecovery], first.data) === null) continue;
    const [{ number, ticketHash, expiry }] = decodeData(declareRecovery, first.data);
    const mints = calls
      .filter(({ data }) => decodeCall([mint], data) !== null)
      .map(({ data }) => decodeData(mint, data))
      .map(([to, name]) => ({ name, holder: to.toLowerCase() as Address }));
    const own = mints.filter(({ name }) => isMemberName(name));
    const holder = own[0]?.holder;
    if (Number(number) !== wanted.number || ticketHash !== wanted.ticketHash || !holder) continue;
    const operation = { address: timelock, id };
    const terms = { ticketHash, expirySeconds: Number(expiry), holder, operation };
    const seats = mints.filter((one) => !own.includes(one));
    return { terms, tokenNames: own.map(({ name }) => name), seats, calls };
  }
  return null;
}

/** Puts the scheduled calls first and in their order, provided that each is a step, or only adds an entry to an allowlist. */
export function withScheduledCalls(
  steps: readonly Step[],
  scheduled: ScheduledRecovery | null,
): readonly Step[] {
  const by = scheduled?.terms.operation?.address;
  if (scheduled === null || by === undefined) return steps;
  const kept: Step[] = [];
  for (const call of scheduled.calls) {
    const step = steps.find((one) => one.by === by && one.data === call.data);
    if (step === undefined && decodeCall(additions, call.data) === null) return steps;
    kept.push(step ?? { ...call, by, value: 0n, gas: gasLimits.listing });
  }
  return [...kept, ...steps.filter((step) => !kept.includes(step))];
}
