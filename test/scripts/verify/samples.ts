/** A healthy cluster of three, as shown by its contract and its members. */
import { type BootKey, bootKey, mandate, memberId } from "../../../node/src/consensus/state/ids.ts";
import type { MemberRecord } from "../../../node/src/runtime/ports.ts";
import type { ClusterOnChain } from "../../../scripts/verify/contract.ts";
import type { MembersResponse, StatusResponse } from "../../../scripts/verify/node.ts";
import {
  addressForSlot,
  genesis,
  cluster as place,
  rosterForSlots,
} from "../../support/signedCheckpoints.ts";

export const slots = [0, 1, 5] as const;

export const records: readonly MemberRecord[] = rosterForSlots(slots).members.map((member) => ({
  ...member,
  tokenId: BigInt(member.slot + 1),
  instanceId: `${member.slot}`.repeat(40),
  endpoint: `http://10.0.0.${member.slot + 1}:8080`,
  peerEndpoint: `10.0.0.${member.slot + 1}:9090`,
  revoked: false,
  departing: false,
}));

export const onChain: ClusterOnChain = {
  ...place,
  codeHash: `0x${"cc".repeat(32)}`,
  view: {
    mandate: mandate(2),
    leader: addressForSlot(1),
    roster: rosterForSlots(slots),
    genesisSize: 3,
    coldMandate: mandate(0),
    beginnings: [genesis],
    revoked: [],
    departing: [],
    pending: [],
    anchor: null,
  },
  members: records,
  pending: [],
  owner: `0x${"dd".repeat(20)}`,
  workloads: [],
  block: { number: 9n, hash: `0x${"ee".repeat(32)}`, timestampMs: 1_700_000_000_000 },
};

export function statusResponse(slot: number, change: Partial<StatusResponse> = {}): StatusResponse {
  return {
    node: { slot, wallet: addressForSlot(slot), bootKey: sampleBootKey(slot) },
    role: slot === 1 ? "leader" : "follower",
    mandate: 2,
    leader: { slot: 1, wallet: addressForSlot(1), endpoint: "http://10.0.0.2:8080" },
    lastIndex: 40,
    commitIndex: 40,
    chain: { id: place.chainId, contract: place.contract, block: 9 },
    ...change,
  };
}

/** @param keys by slot: the valid boots according to the log, where they differ from the contract's */
export function membersResponse(keys: Readonly<Record<number, BootKey>> = {}): MembersResponse {
  return records.map(({ slot, tokenId, id, instanceId, endpoint, bootKey: key }) => ({
    slot,
    tokenId: tokenId.toString(),
    wallet: id,
    instanceId,
    endpoint,
    bootKey: keys[slot] ?? key,
    role: slot === 1 ? "leader" : "follower",
  }));
}

export const sampleBootKey = (slot: number): BootKey => bootKey(String(slot % 10).repeat(64));
export const stranger = memberId(`0x${"ab".repeat(20)}`);

/** Declared in block `100 * number`. */
export function createRecovery(number: number): NonNullable<ClusterOnChain["recovery"]> {
  const word = `0x${"ab".repeat(32)}` as const;
  return {
    number,
    checkpoint: { beginning: word, index: 30, logRoot: word, stateHash: word },
    revision: 17,
    backupTimeMs: 1_000,
    lostKeys: 0,
    ticketHash: word,
    genesisSize: 3,
    abandonedAnchor: null,
    lastMandate: 1,
    lastTokenId: 3,
    block: 100 * number,
    timeMs: 2_000,
  };
}
