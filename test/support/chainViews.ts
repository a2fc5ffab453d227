/** Views of the contract in which the member with token N has the wallet `walletForToken(N)` and slot N - 1. */
import { bootKey, type MemberId, mandate, memberId } from "../../node/src/consensus/state/ids.ts";
import { createRoster } from "../../node/src/consensus/state/roster.ts";
import type { ChainView, MemberRecord } from "../../node/src/runtime/ports.ts";
import { sha256Chain } from "../../node/src/storage/digest.ts";

export type ViewOptions = {
  readonly tokens: readonly number[];
  readonly mandate?: number;
  /** The leader's token. */
  readonly leader?: number;
  readonly block?: bigint;
};

export function walletForToken(token: number): MemberId {
  return memberId(`0x${token.toString(16).padStart(40, "0")}`);
}

export function createChainView(options: ViewOptions): ChainView {
  const { tokens, mandate: number = 1, leader = 1, block = 100n } = options;
  const members = tokens.map(createMemberRecord);
  return {
    view: {
      mandate: mandate(number),
      leader: number === 0 ? null : walletForToken(leader),
      roster: createRoster(members, sha256Chain),
      genesisSize: 3,
      coldMandate: mandate(0),
      beginnings: [],
      revoked: [],
      departing: [],
      pending: [],
      confirmed: true,
      anchor: null,
    },
    members,
    pending: [],
    owner: "0x",
    workloads: [],
    block: { number: block, hash: "0x", timestampMs: 0 },
  };
}

function createMemberRecord(token: number): MemberRecord {
  return {
    slot: token - 1,
    tokenId: BigInt(token),
    id: walletForToken(token),
    instanceId: "ab",
    bootKey: bootKey("0b".repeat(32)),
    endpoint: `http://127.0.0.1:${8_080 + token}`,
    peerEndpoint: `127.0.0.1:${9_080 + token}`,
    revoked: false,
    departing: false,
  };
}
