import { expect, test } from "vitest";
import type { BootKey } from "../../../../node/src/consensus/state/ids.ts";
import type { Following, Peer } from "../../../../node/src/consensus/state/replica.ts";
import type { BootProof, Verdict } from "../../../../node/src/runtime/attestation.ts";
import { createMemberNames } from "../../../../node/src/runtime/contract/memberNames.ts";
import type { Member } from "../../../../node/src/runtime/memberTypes.ts";
import {
  type MemberParts,
  type NodeState,
  newNodeState,
} from "../../../../node/src/runtime/nodeState.ts";
import type {
  ChainView,
  MemberRecord,
  Peers,
  PeerTraffic,
} from "../../../../node/src/runtime/ports.ts";
import {
  attestedCounts,
  countMembersOnOtherCode,
  leaderHeardAgoMs,
  memberStatuses,
  peerStatuses,
} from "../../../../node/src/runtime/report/memberReport.ts";
import {
  addressForSlot,
  createEntries,
  createTestReplica,
  rosterForSlots,
} from "../../../support/signedCheckpoints.ts";
import { appraisal } from "../../transport/support.ts";

const nowMs = 10_000;
const roster = rosterForSlots([0, 1, 2, 3]);
const replica = createTestReplica({ entries: createEntries(3), certificate: null, roster });
const getBootKey = (slot: number): BootKey => roster.members[slot]?.bootKey ?? expect.unreachable();

const records = roster.members.map(
  ({ slot, id, bootKey }): MemberRecord => ({
    slot,
    id,
    bootKey,
    tokenId: BigInt(slot),
    instanceId: "ab",
    endpoint: "",
    peerEndpoint: "",
    revoked: false,
    departing: false,
  }),
);

const proof = {} as BootProof;
const verdicts = new Map<BootKey, Verdict>([
  [getBootKey(1), { kind: "verified", proof, appraisal, atMs: nowMs - 1_500.4 }],
  [
    getBootKey(2),
    {
      kind: "refused",
      proof,
      fault: { code: "quote.malformed", reason: "too short" },
      reason: "the quote is too short",
      atMs: nowMs - 20,
    },
  ],
]);

const traffic: PeerTraffic = {
  connected: true,
  roundTripMs: 0.4,
  lastHeardMs: 20,
  sent: { append: { messages: 1, bytes: 90 } },
  received: {},
  refusals: { proof: 2 },
};

const names = createMemberNames();
for (const { slot, tokenId } of records) names.add(tokenId, `node${slot + 1}`);

function createNodeState(
  known: MemberParts["attestation"]["verdicts"] | null,
  current = replica,
): NodeState {
  const block = { number: 5n, hash: "0x", timestampMs: 0 };
  const view: ChainView = {
    view: replica.view ?? expect.unreachable(),
    members: records,
    pending: [],
    owner: "0x",
    workloads: [],
    block,
  };
  const member: Partial<Member> = {
    runner: { replica: () => current } as Member["runner"],
    unrecordedSinceMs: () => 0,
    isCaughtUp: () => replica.status === "normal",
    chainView: () => ({ view, readAtMs: nowMs }),
    peers: () => ({ traffic: () => traffic }) as unknown as Peers,
  };
  return {
    ...newNodeState({
      bootKey: getBootKey(0),
      endpoint: "",
      version: "0",
      startedMs: 0,
      attestationRoot: "intel",
    }),
    identity: {
      wallet: addressForSlot(0),
      instanceId: "ab",
      endpoint: "",
      composeHash: "c0",
      appCompose: null,
    },
    member: member as Member,
    parts: known && ({ attestation: { verdicts: known } } as MemberParts),
    names,
    waitingFor: null,
  };
}

const stateWithVerdicts = createNodeState({ get: (bootKey) => verdicts.get(bootKey) ?? null });

test("each member's attestation status is this node's verification result for the member's current boot", () => {
  const statuses = memberStatuses(stateWithVerdicts, nowMs)?.map(({ attestation, attested }) => ({
    attestation,
    attested,
  }));
  const { composeHash, osImageHash, deviceId, tcbStatus } = appraisal;
  expect(statuses).toEqual([
    { attestation: "self", attested: undefined },
    {
      attestation: "verified",
      attested: { composeHash, osImageHash, deviceId, tcbStatus, agoMs: 1_500 },
    },
    { attestation: "refused", attested: { reason: "the quote is too short", agoMs: 20 } },
    { attestation: "unverified", attested: undefined },
  ]);
});

test("the count of attested members includes verified members and this node", () => {
  expect(attestedCounts(stateWithVerdicts, nowMs)).toMatchObject({ attested: 2 });
  expect(attestedCounts(createNodeState(null), nowMs)).toEqual({ attested: 1, refused: 0 });
});

test("peer traffic is reported for each other member, under its name in the contract", () => {
  const others = records.slice(1).map(({ slot, id, endpoint }) => ({
    name: `node${slot + 1}`,
    slot,
    wallet: id,
    endpoint,
    ...traffic,
  }));
  expect(peerStatuses(stateWithVerdicts)).toEqual(others);
  expect(peerStatuses({ ...stateWithVerdicts, member: null })).toBeNull();
});

test.each([
  ["this node", 0, 0],
  ["another member", 1, 250],
])("the leader's age matches the list of members if %s leads", (_name, slot, ageMs) => {
  const boot = { member: addressForSlot(slot), bootKey: getBootKey(slot) };
  const peer: Peer = { boot, connected: true, isResponsive: true, heardAwakeMs: 50, report: null };
  const nodeState = createNodeState(null, {
    ...replica,
    awakeMs: 300,
    peers: new Map([[boot.bootKey, peer]]),
    following: { leader: boot, active: true, mandate: replica.view?.mandate } as Following,
  });
  expect(leaderHeardAgoMs(nodeState)).toBe(ageMs);
  expect(memberStatuses(nodeState, nowMs)?.[slot]).toMatchObject({
    role: "leader",
    lastHeardMs: ageMs,
  });
  expect(leaderHeardAgoMs({ ...nodeState, stopping: true })).toBeNull();
});

test("the leader's age is null while no leader is known", () => {
  expect(leaderHeardAgoMs(stateWithVerdicts)).toBeNull();
  expect(leaderHeardAgoMs({ ...stateWithVerdicts, member: null })).toBeNull();
});

test("a verified member counts as running other code only if its compose hash is not this node's", () => {
  const { identity } = stateWithVerdicts;
  const upgraded = identity && { ...identity, composeHash: appraisal.composeHash };
  expect(countMembersOnOtherCode(stateWithVerdicts, nowMs)).toBe(1);
  expect(countMembersOnOtherCode({ ...stateWithVerdicts, identity: upgraded }, nowMs)).toBe(0);
});
