import { expect, test } from "vitest";
import type { Election, Status } from "../../../../node/src/consensus/message.ts";
import {
  type MemberId,
  mandate,
  noHash,
  suspendedBoot,
  term,
} from "../../../../node/src/consensus/state/ids.ts";
import type { Leadership, Peer, Replica } from "../../../../node/src/consensus/state/replica.ts";
import type { Member as Seat } from "../../../../node/src/consensus/state/roster.ts";
import { createRoster } from "../../../../node/src/consensus/state/roster.ts";
import { createContractStatus } from "../../../../node/src/runtime/contract/contractStatus.ts";
import { createMemberNames } from "../../../../node/src/runtime/contract/memberNames.ts";
import type { Member } from "../../../../node/src/runtime/memberTypes.ts";
import {
  type MemberParts,
  type NodeState,
  newNodeState,
  type WritableNodeState,
} from "../../../../node/src/runtime/nodeState.ts";
import type { ChainView, MemberRecord, Peers } from "../../../../node/src/runtime/ports.ts";
import { createDamagedDisksLog } from "../../../../node/src/runtime/report/damagedDisks.ts";
import { getHealth, getNodeStatus } from "../../../../node/src/runtime/report/report.ts";
import { sha256Chain } from "../../../../node/src/storage/digest.ts";
import { currentMoment, emptyStore } from "../../../../node/src/store/store.ts";
import { recordingLog } from "../../../support/recorders.ts";
import {
  addressForSlot,
  createCheckpoint,
  createEntries,
  createTestReplica,
  rosterForSlots,
  signCertificate,
} from "../../../support/signedCheckpoints.ts";

const nowMs = 10_000;
const roster = rosterForSlots([0, 1, 2]);
const [selfMember, otherMember] = roster.members as readonly [Seat, Seat];
const entries = createEntries(10);
const alone = createTestReplica({ entries, certificate: null, roster });

function makeRecord({ slot, id, bootKey }: Seat, revoked = false): MemberRecord {
  const peerEndpoint = `127.0.0.1:${9_000 + slot}`;
  const endpoint = `http://127.0.0.1:${8_000 + slot}`;
  const tokenId = BigInt(slot + 1);
  const named = { slot, id, bootKey, tokenId, instanceId: "ab", endpoint, peerEndpoint };
  return { ...named, revoked, departing: false };
}

function viewWith(
  members: readonly MemberRecord[],
  { number = 2, pending = [] }: { number?: number; pending?: readonly MemberRecord[] } = {},
): ChainView {
  const view = { ...(alone.view ?? expect.unreachable()), mandate: mandate(number) };
  const block = { number: 5n, hash: "0x", timestampMs: 0 };
  const seen = { ...view, roster: createRoster(members, sha256Chain) };
  return { view: seen, members, pending, owner: "0x", workloads: [], block };
}

const all = roster.members.map((seat) => makeRecord(seat));
const others = all.slice(1);

/** The node in slot 0, after it has read these views of the contract. */
function createNodeState(
  replica: Replica,
  views: readonly ChainView[],
  otherVersion: string | null = null,
): WritableNodeState {
  const contractStatus = createContractStatus(addressForSlot(0));
  for (const view of views) contractStatus.record({ view, readAtMs: nowMs });
  const names = createMemberNames();
  for (const { tokenId } of all) names.add(tokenId, `node${tokenId}`);
  const member: Partial<Member> = {
    runner: { replica: () => replica } as Member["runner"],
    writesOnOneMachine: () => false,
    unrecordedSinceMs: () => 0,
    files: { integrity: () => ({ missingValues: 0 }) } as Member["files"],
    isCaughtUp: () => replica.status === "normal",
    replicated: {
      appliedIndex: () => replica.commitIndex,
      read: (read) => read(emptyStore(), currentMoment(emptyStore()), () => null),
    } as Member["replicated"],
    chainView: contractStatus.chainView,
    removal: contractStatus.removal,
    recovery: contractStatus.recovery,
    isAbandoned: () => false,
    describeEndedGrace: () => null,
    disk: () => ({ ok: true }),
    peers: () => ({ otherVersion: () => otherVersion }) as Peers,
  };
  const endpoint = "http://127.0.0.1:8081";
  return {
    ...newNodeState({
      bootKey: selfMember.bootKey,
      endpoint,
      version: "0.1.0",
      startedMs: 0,
      attestationRoot: "intel",
    }),
    identity: {
      wallet: addressForSlot(0),
      instanceId: "ab",
      endpoint,
      composeHash: "c0",
      appCompose: null,
    },
    chain: {
      chainId: 31_337,
      callContract: async () => null,
      contract: "0x",
      disagreeingEndpoints: () => ["rpc 2 (127.0.0.1:8545)"],
      funds: {
        balance: () => 0,
        affordableLeaderChanges: () => 0,
        problem: () => "the wallet has no money",
        recentTransactions: () => [],
      },
    },
    member: member as Member,
    names,
    waitingFor: null,
  };
}

function withChainProblem(nodeState: NodeState, problem: string): NodeState {
  const parts = {
    watch: { findProblem: () => problem },
    attestation: {
      findOwnProblem: () => null,
      isOwnProofRefused: () => false,
      listDeadlines: () => [],
      listOsMismatches: () => [],
    },
  };
  return { ...nodeState, parts: parts as unknown as MemberParts };
}

function makePeer(member: MemberId, commitIndex: number): Peer {
  const at = alone.log.last;
  const boot = { member, bootKey: otherMember.bootKey };
  const gossip = {
    kind: "report",
    clusterVersionMax: 8,
    status: "normal",
    mandate: mandate(2),
    promisedTerm: term(2),
  } as const;
  const last = { ...at, index: commitIndex };
  const report = { ...gossip, last, beginning: noHash, rosterHash: roster.hash, commitIndex };
  return { boot, connected: true, isResponsive: true, heardAwakeMs: nowMs, report };
}

function withLeader(replica: Replica, commitIndex: number): Replica {
  const peers = new Map([[otherMember.bootKey, makePeer(otherMember.id, commitIndex)]]);
  const leader = { member: otherMember.id, bootKey: otherMember.bootKey };
  const said = { active: true, wasActiveBefore: false };
  const following = {
    term: term(2),
    mandate: mandate(2),
    leader,
    ...said,
    heardMs: nowMs,
    heardAwakeMs: nowMs,
    rejoinRequestedMs: 0,
    rollback: null,
  };
  return { ...replica, status: "normal", peers, following };
}

const getHealthReason = (nodeState: NodeState): string => {
  const health = getHealth(nodeState, nowMs);
  return health.ok ? "healthy" : health.reason;
};

test("the status lists the RPC endpoints that disagree about the chain, and none before the chain has been read", () => {
  const nodeState = createNodeState(alone, [viewWith(all)]);
  expect(getNodeStatus(nodeState, nowMs).chain.disagreeing).toEqual(["rpc 2 (127.0.0.1:8545)"]);
  expect(getNodeStatus({ ...nodeState, chain: null }, nowMs).chain.disagreeing).toEqual([]);
});

test("a follower that hears the leader is unhealthy if it cannot reach the leader, or the leader has no quorum", () => {
  const served = { ...withLeader(alone, 10), awakeMs: nowMs };
  const getReason = (changes: Partial<Replica>) =>
    getHealthReason(createNodeState({ ...served, ...changes }, [viewWith(all)]));
  expect(getReason({})).toBe("healthy");
  const peer = { ...makePeer(otherMember.id, 10), connected: false };
  expect(getReason({ peers: new Map([[otherMember.bootKey, peer]]) })).toContain(
    "no channel to the leader",
  );
  const following = { ...(served.following ?? expect.unreachable()), heardAwakeMs: 0 };
  expect(getReason({ following })).toContain("last reported a quorum 10000 ms ago");
});

test("status fields are null while unknown, also after a restart", () => {
  const self = { bootKey: selfMember.bootKey, endpoint: "", version: "0", startedMs: 0 };
  expect(getNodeStatus(newNodeState({ ...self, attestationRoot: "intel" }), nowMs)).toMatchObject({
    term: null,
    mandate: null,
    leader: null,
    members: null,
    quorum: null,
    lastIndex: null,
    commitIndex: null,
    appliedIndex: null,
    chain: { id: null, contract: null, block: null, ageMs: null },
  });
  const indexes = (replica: Replica) => {
    const status = getNodeStatus(createNodeState(replica, [viewWith(all)]), nowMs);
    return [status.lastIndex, status.commitIndex, status.appliedIndex];
  };
  expect(indexes({ ...alone, commitIndex: 0 })).toEqual([10, null, null]);
  expect(indexes(withLeader(alone, 10))).toEqual([10, 10, 10]);
});

test("the reported term never decreases, even if an isolated leader sees the leader of an earlier term serving", () => {
  const promised = { term: term(5), leaderBootKey: selfMember.bootKey };
  const termIn = (replica: Replica) =>
    getNodeStatus(createNodeState(replica, [viewWith(all)]), nowMs).term;
  expect(termIn(withLeader(alone, 10))).toBe(2);
  expect(termIn({ ...withLeader(alone, 10), promised })).toBe(5);
});

test("the lag counts entries that others have committed and this node lacks", () => {
  const lag = (replica: Replica) =>
    getNodeStatus(createNodeState(replica, [viewWith(all)]), nowMs).lagEntries;
  expect(lag(alone)).toBeNull();
  expect(lag(withLeader(alone, 1_234))).toBe(1_224);
  expect(lag(withLeader(alone, 9))).toBe(0);
});

test("the status names the newest checkpoint and anchor, and null while there is none", async () => {
  const plain = getNodeStatus(createNodeState(alone, [viewWith(all)]), nowMs);
  expect(plain).toMatchObject({ checkpoint: null, anchor: null });
  const certificate = await signCertificate([0, 1], createCheckpoint(entries, 8));
  const certified = createTestReplica({ entries, certificate, roster });
  const seen = viewWith(all);
  const { logRoot, beginning } = certificate.checkpoint;
  const anchor = { beginning, index: 5, logRoot };
  const anchored = { ...seen, view: { ...seen.view, anchor } };
  expect(getNodeStatus(createNodeState(certified, [anchored]), nowMs)).toMatchObject({
    checkpoint: { index: 8, beginning },
    anchor: { index: 5 },
  });
});

test("a member with a failing daemon is unhealthy but ready", () => {
  const nodeState = createNodeState(withLeader(alone, 10), [viewWith(all)]);
  nodeState.failingDaemons.add({ service: "deployments", daemon: "workloads" });
  expect(getHealth(nodeState, nowMs)).toEqual({
    ok: false,
    condition: "daemon",
    reason: `the daemon "workloads" of the service "deployments" keeps failing: see the node's log`,
    isReady: true,
  });
});

test("a member that is connected to its leader is healthy and reports no waitingFor", () => {
  const nodeState = createNodeState(withLeader(alone, 10), [viewWith(all)]);
  expect(getHealth(nodeState, nowMs)).toEqual({ ok: true });
  expect(getNodeStatus(nodeState, nowMs)).not.toHaveProperty("waitingFor");
  expect(getNodeStatus(nodeState, nowMs).role).toBe("follower");
});

test("a pending node reports its lag, and is unhealthy", () => {
  const pending = viewWith(others, { pending: [makeRecord(selfMember)] });
  const nodeState = createNodeState(withLeader(alone, 14), [pending]);
  const status = getNodeStatus(nodeState, nowMs);
  expect(status).toMatchObject({ role: "pending", lagEntries: 4 });
  expect(status.waitingFor).toBe("the leader: it admits this member once it has caught up");
  expect(getHealthReason(nodeState)).toMatch(
    /^pending: it waits for the leader.*; it is 4 entries behind$/,
  );
  expect(getHealthReason(createNodeState(alone, [pending]))).toMatch(
    /not connected to any member$/,
  );
});

test("a removed member reports the mandate of its removal, and is unhealthy even if it hears a leader", () => {
  const nodeState = createNodeState(withLeader(alone, 10), [
    viewWith(all),
    viewWith(others, { number: 7 }),
  ]);
  const what = "nothing: this member was removed in mandate 7; restart it to register again";
  expect(getNodeStatus(nodeState, nowMs)).toMatchObject({ role: "unregistered", waitingFor: what });
  expect(getHealthReason(nodeState)).toBe(`unregistered: it waits for ${what}`);
  const later = [viewWith(all), viewWith(others, { number: 7 }), viewWith(others, { number: 8 })];
  expect(getNodeStatus(createNodeState(alone, later), nowMs).waitingFor).toBe(what);
});

test("a revoked member reports that its wallet cannot register again", () => {
  const revoked = viewWith([makeRecord(selfMember, true), ...others]);
  const nodeState = createNodeState(alone, [revoked, viewWith(others)]);
  expect(getNodeStatus(nodeState, nowMs).waitingFor).toBe(
    "nothing: this member was revoked, and is no longer listed in mandate 2; its wallet cannot register again",
  );
});

test("a registration withdrawn before admission is reported as withdrawn", () => {
  const views = [viewWith(others, { pending: [makeRecord(selfMember)] }), viewWith(others)];
  const { waitingFor } = getNodeStatus(createNodeState(alone, views), nowMs);
  expect(waitingFor).toMatch(
    /this registration was withdrawn before it was admitted, in mandate 2; restart/,
  );
});

test("a removed member that the contract lists again is no longer reported as removed", () => {
  const views = [viewWith(all), viewWith(others), viewWith(all)];
  expect(getNodeStatus(createNodeState(withLeader(alone, 10), views), nowMs)).not.toHaveProperty(
    "waitingFor",
  );
});

test("a wallet that was never listed is unregistered, and reports what its registration waits for", () => {
  const nodeState = createNodeState(withLeader(alone, 10), [viewWith(others)]);
  expect(getHealthReason(nodeState)).toBe("unregistered: it waits for the contract to list it");
  const registering = { ...nodeState, waitingFor: "a membership token" };
  expect(getHealthReason(registering)).toBe("unregistered: it waits for a membership token");
});

test("a cold start that is refused as a rollback reports the anchor's index, the last index and the number of missing entries", () => {
  const rollback = { anchorIndex: 120, lastIndex: 10 };
  const leadership = { stage: "gathering", rollback } as unknown as Leadership;
  const nodeState = createNodeState({ ...withLeader(alone, 10), leadership }, [viewWith(all)]);
  const { waitingFor } = getNodeStatus(nodeState, nowMs);
  expect(waitingFor).toBe(
    "an operator: the logs of all responding members end 110 entries before the anchor at index 120 on the " +
      "chain, the longest at index 10: a rollback; bring back a disk that holds it",
  );
  expect(getHealthReason(nodeState)).toBe(waitingFor);
  const forked = { ...leadership, rollback: { anchorIndex: 8, lastIndex: 10 } };
  expect(
    getHealthReason(createNodeState({ ...alone, leadership: forked }, [viewWith(all)])),
  ).toMatch(/up to index 10, has a different root at index 8 than the anchor/);
});

/** The node in slot 0 with this status, and the nodes in other slots that respond. */
function outage(status: Status, responding: readonly (readonly [slot: number, status: Status])[]) {
  const peers = responding.map(([slot, peerStatus]) => {
    const { id, bootKey } = roster.members[slot] ?? expect.unreachable();
    const peer = makePeer(id, 0);
    const { last } = alone.log;
    const report = peer.report === null ? null : { ...peer.report, status: peerStatus, last };
    return [bootKey, { ...peer, boot: { member: id, bootKey }, report }] as const;
  });
  return { ...alone, status, awakeMs: nowMs, peers: new Map(peers) };
}

test("a node that waits beside a suspended member does not claim that anyone has restarted", () => {
  const waiting = outage("normal", [[1, "normal"]]);
  const valid = new Map(waiting.membership.valid).set(otherMember.id, suspendedBoot);
  const replica = { ...waiting, membership: { ...waiting.membership, valid } };
  const { waitingFor } = getNodeStatus(createNodeState(replica, [viewWith(all)]), nowMs);
  expect(waitingFor).toContain("was suspended, and too few members are left to let it rejoin");
});

test("a node whose cold start is blocked by damaged disks reports those disks and the remedy, and logs that once", () => {
  const restarted = outage("recovering", [
    [1, "recovering"],
    [2, "recovering"],
  ]);
  const peer = restarted.peers.get(otherMember.bootKey) ?? expect.unreachable();
  const report = { ...(peer.report ?? expect.unreachable()), damageId: "b".repeat(16) };
  const peers = new Map(restarted.peers).set(otherMember.bootKey, { ...peer, report });
  const replica = { ...restarted, peers, damage: { id: "a".repeat(16), isAccepted: false } };
  const nodeState = createNodeState(replica, [viewWith(all)]);

  const { waitingFor } = getNodeStatus(nodeState, nowMs);
  expect(waitingFor).toMatch(/^an operator: data was lost on .* ACCEPT_DATA_LOSS=a{16},b{16}$/);
  expect(getHealthReason(nodeState)).toContain(waitingFor);
  const { log, lines } = recordingLog();
  const { sweep } = createDamagedDisksLog({ log, names: nodeState.names }, () => replica);
  sweep(null);
  sweep(null);
  expect(lines).toMatchObject([
    { level: "error", sentence: `the cluster waits for ${waitingFor}` },
  ]);

  const withOneDamaged = createNodeState({ ...replica, damage: null }, [viewWith(all)]);
  expect(getNodeStatus(withOneDamaged, nowMs).waitingFor).toBeUndefined();
});

test("a node reports the wallets that cannot pay for a cold start", () => {
  const restarted = outage("recovering", [
    [1, "recovering"],
    [2, "recovering"],
  ]);
  const { mandate } = restarted.view ?? expect.unreachable();
  const withEmptyWallets = (...slots: readonly number[]) => {
    const peers = [...restarted.peers].map(([key, peer]) => {
      const isEmpty = slots.some((slot) => addressForSlot(slot) === peer.boot.member);
      const report = { ...(peer.report ?? expect.unreachable()), mandate };
      return [
        key,
        { ...peer, report: isEmpty ? { ...report, cannotPay: true as const } : report },
      ] as const;
    });
    const replica = { ...restarted, peers: new Map(peers), cannotPay: slots.includes(0) };
    const nodeState = createNodeState(replica, [viewWith(all)]);
    nodeState.names.onView(viewWith(all));
    return nodeState;
  };
  const [first, second, third] = [0, 1, 2].map(
    (slot) => `node${slot + 1} (${addressForSlot(slot)})`,
  );

  const allEmpty =
    `funds: the wallets of ${first}, ${second} and ${third} cannot pay for the cold start. ` +
    "Send ether to them, first to that of the leader, node1";
  expect(getNodeStatus(withEmptyWallets(0, 1, 2), nowMs).waitingFor).toBe(allEmpty);
  expect(getHealthReason(withEmptyWallets(0, 1, 2))).toContain(allEmpty);
  expect(getNodeStatus(withEmptyWallets(0), nowMs).waitingFor).toBe(
    `funds: the wallet of the leader, ${first}, cannot pay for the cold start. Send ether to it`,
  );
  expect(getNodeStatus(withEmptyWallets(1, 2), nowMs).waitingFor).toBeUndefined();
});

test("a member that waits for the leader of a cold start reports which member that is", () => {
  const restarted = outage("recovering", [
    [1, "recovering"],
    [2, "recovering"],
  ]);
  const { view, ...rest } = viewWith(all);
  const cold = { ...rest, view: { ...view, coldMandate: view.mandate, leader: otherMember.id } };
  const following = { ...(withLeader(alone, 10).following ?? expect.unreachable()), active: false };
  const replica = { ...restarted, following: { ...following, mandate: view.mandate } };

  expect(getNodeStatus(createNodeState(replica, [cold]), nowMs).waitingFor).toMatch(
    /^node2 \(.*\): it leads the cold start, .* check \/health there$/,
  );
});

test("a node that waits for a removed member says that it must register again", () => {
  const read = viewWith(all.slice(0, 2));
  const nodeState = createNodeState(outage("recovering", [[1, "recovering"]]), [read]);
  expect(getNodeStatus(nodeState, nowMs).waitingFor).toContain("so that it registers again");
});

test("a node that lacks a quorum of the members from before a removal says that no permit helps", () => {
  const nodeState = createNodeState(outage("recovering", []), [viewWith(all.slice(0, 1))]);
  expect(getNodeStatus(nodeState, nowMs).waitingFor).toContain("a permit cannot replace");
});

test("a node reports the members that it waits for after an outage, and the remedy", () => {
  const waitingFor = (replica: Replica, view = viewWith(all)) => {
    const nodeState = createNodeState(replica, [view]);
    const { waitingFor: reported } = getNodeStatus(nodeState, nowMs);
    const added = reported === undefined ? "" : `; it waits for ${reported}`;
    expect(getHealthReason(nodeState)).toBe(`no active leader is known${added}`);
    return reported;
  };
  const [, second, third] = all.map(({ slot, endpoint }) => `node${slot + 1} (${endpoint})`);
  const twoOfThree = "a quorum (2 of 3 members) must be connected";
  expect(waitingFor(outage("recovering", []))).toBe(`${second} and ${third}: ${twoOfThree}`);
  expect(waitingFor(outage("normal", []))).toBe(`${second} and ${third}: ${twoOfThree}`);
  expect(waitingFor(outage("normal", [[2, "recovering"]]))).toBe(
    `${second}: too many of the others have restarted`,
  );
  const restarted = outage("recovering", [[1, "recovering"]]);
  const allBack = `${third}: a majority has restarted, so the cold start needs every disk that may hold the last writes`;
  const silentFor = (ms: number) => {
    const { id } = roster.members[2] ?? expect.unreachable();
    return { ...restarted, silentSince: new Map([[id, restarted.awakeMs - ms]]) };
  };
  expect(waitingFor(silentFor(59_999))).toBe(allBack);
  expect(waitingFor(silentFor(60_000))).toBe(
    `${allBack}; if one is permanently lost, restart the others with COLD_START=majority ` +
      "(this may lose acknowledged writes)",
  );
  const nodeState = createNodeState(silentFor(60_000), [viewWith(all)]);
  nodeState.chain = { ...(nodeState.chain ?? expect.unreachable()), hasPermits: () => true };
  expect(getNodeStatus(nodeState, nowMs).waitingFor).toMatch(
    /can run `dstack-cluster permit-cold-start node3` \(this loses acknowledged writes if /,
  );
  const broken = { ...restarted, setup: { ...restarted.setup, coldStart: "majority" as const } };
  expect(waitingFor(broken)).toBeUndefined();
  const inTouch = outage("normal", [[1, "normal"]]);
  expect(waitingFor(inTouch)).toBeUndefined();
  const { view, ...rest } = viewWith(all);
  const unconfirmed = { ...rest, view: { ...view, confirmed: false } };
  expect(waitingFor(inTouch, unconfirmed)).toBeUndefined();
  const empty = { ...inTouch, log: { ...inTouch.log, last: { ...inTouch.log.last, index: 0 } } };
  expect(waitingFor(empty as Replica, unconfirmed)).toBe(
    "the chain to confirm the first leader (CONFIRMATIONS)",
  );
  const cold = { ...unconfirmed.view, coldMandate: unconfirmed.view.mandate };
  expect(waitingFor(inTouch, { ...unconfirmed, view: cold })).toBe(
    "the chain to confirm the cold start (CONFIRMATIONS)",
  );
});

test.each([
  ["http://127.0.0.1:8081", 59_999, false],
  ["http://127.0.0.1:8081", 60_000, true],
  ["http://127.0.0.1:8082", 0, true],
])(
  "a first member listed as %s that has waited %i ms suspects a shared agent: %s",
  (endpoint, waitedMs, hasHint) => {
    const first = viewWith([{ ...makeRecord(selfMember), endpoint }], { number: 0 });
    const replica = { ...alone, nowMs: alone.suspicion.mandateSeenMs + waitedMs };
    const nodeState = createNodeState(replica, [
      { ...first, view: { ...first.view, genesisSize: 3 } },
    ]);
    const hint =
      "; nodes on one guest agent count as one, so each member needs its own guest agent";
    expect(getNodeStatus(nodeState, nowMs).waitingFor).toBe(
      `others to register: the cluster begins with 3 members, and has 1${hasHint ? hint : ""}`,
    );
  },
);

test("a node without a leader reports a member that uses another protocol version", () => {
  const said = "version 5, expected 6";
  const nodeState = createNodeState(alone, [viewWith(all)], said);
  const reason = expect.stringContaining(
    `and for all members to run the same release: one uses another version of the peer protocol (${said})`,
  );
  expect(getNodeStatus(nodeState, nowMs)).toMatchObject({ waitingFor: reason });
  expect(getHealth(nodeState, nowMs)).toEqual({
    ok: false,
    reason,
    condition: "noLeader",
    waitingFor: reason,
  });
});

test("the status has the names of this node and of the leader, and the id of its own token", () => {
  expect(
    getNodeStatus(createNodeState(withLeader(alone, 10), [viewWith(all)]), nowMs),
  ).toMatchObject({
    node: { name: "node1", tokenId: "1" },
    leader: { name: "node2" },
  });
  const pending = viewWith(others, { pending: [makeRecord(selfMember)] });
  expect(getNodeStatus(createNodeState(alone, [pending]), nowMs).node.name).toBe("node1");
  const unlisted = getNodeStatus(createNodeState(alone, [viewWith(others)]), nowMs);
  expect(unlisted.node).toMatchObject({ name: null, tokenId: null });
});

test("with CHAIN_WAIT_MS=forever, a node without a leader and without the chain reports that the election waits for it", () => {
  const chainProblem = "the chain cannot be reached: connection refused";
  const replica = outage("normal", [[1, "normal"]]);
  const waiting = { ...replica, setup: { ...replica.setup, chainWaitMs: null } };
  const survivor = createNodeState(waiting, [viewWith(all)]);
  const waitingFor = `the chain: the election of a leader needs it, but ${chainProblem}`;
  expect(getNodeStatus(withChainProblem(survivor, chainProblem), nowMs).waitingFor).toBe(
    waitingFor,
  );
  expect(getHealthReason(withChainProblem(survivor, chainProblem))).toContain(
    `it waits for ${waitingFor}`,
  );
  const follower = createNodeState(withLeader(alone, 10), [viewWith(all)]);
  expect(getNodeStatus(withChainProblem(follower, chainProblem), nowMs)).not.toHaveProperty(
    "waitingFor",
  );
});

test("a node waits for the chain only for a cold start or with CHAIN_WAIT_MS=forever", () => {
  function findWaitingFor(replica: Replica, chainWaitMs: number | null): string | undefined {
    const changed = { ...replica, setup: { ...replica.setup, chainWaitMs } };
    const nodeState = withChainProblem(createNodeState(changed, [viewWith(all)]), "it is down");
    return getNodeStatus(nodeState, nowMs).waitingFor;
  }
  const survivor = outage("normal", [[1, "normal"]]);
  expect(findWaitingFor(survivor, 500)).toBeUndefined();
  expect(findWaitingFor(survivor, null)).toContain("the election of a leader needs it");
  expect(findWaitingFor(outage("recovering", [[1, "recovering"]]), 500)).toContain(
    "the chain: a cold start needs it, but it is down",
  );
  // One member is missing and another has restarted. The owner's permit has no effect without the chain.
  expect(findWaitingFor(outage("normal", [[1, "recovering"]]), 500)).toContain(
    "the chain: a cold start needs it, but it is down",
  );
  expect(findWaitingFor(outage("recovering", []), 500)).not.toContain("the chain");
});

const election: Election = {
  mandate: mandate(1),
  leader: addressForSlot(2),
  successor: otherMember.id,
  deadline: 60,
  signatures: [0, 1].map((slot) => ({ member: addressForSlot(slot), signature: "0x" })),
};

/** It follows node2 in mandate 2, and has read this mandate and leader from the contract. */
function followerThatRead(
  number: number,
  leader: MemberId,
  elections: Partial<Replica["elections"]> = {},
): NodeState {
  const read = viewWith(all, { number });
  const chainView = { ...read.view, leader };
  const replica = { ...alone, elections: { ...alone.elections, chainView, ...elections } };
  return createNodeState(withLeader(replica, 10), [{ ...read, view: chainView }]);
}

test("a node under an unrecorded leader is healthy, and shows the certificate beside the contract's mandate", () => {
  const nodeState = followerThatRead(1, election.leader, { accepted: [election] });
  expect(getNodeStatus(nodeState, nowMs)).toMatchObject({
    mandate: 1,
    leader: { name: "node2", mandate: 2, recorded: false },
    unrecorded: { since: "1970-01-01T00:00:00.000Z", elections: [election] },
  });
  expect(getHealthReason(nodeState)).toBe("healthy");
});

test("the status explains why the leader is not recorded", () => {
  const nodeState = followerThatRead(1, election.leader, { accepted: [election] });
  const explain = (state: NodeState) => getNodeStatus(state, nowMs).unrecorded?.reason;
  expect(explain({ ...nodeState, chain: null })).toBe("the votes are not in a block yet");
  expect(explain(nodeState)).toMatch(/node's transactions: the wallet has no money$/);
  expect(explain(withChainProblem(nodeState, "refused"))).toBe(
    "this node cannot read the chain: refused",
  );
  expect(explain(followerThatRead(2, addressForSlot(2)))).toMatch(/names another leader$/);
});

test("a leader is recorded once this node or the other members read it from the contract", () => {
  const borrowed = { mandate: mandate(2), leader: otherMember.id };
  for (const nodeState of [
    followerThatRead(2, otherMember.id, { accepted: [election] }),
    followerThatRead(1, election.leader, { borrowed }),
  ]) {
    const status = getNodeStatus(nodeState, nowMs);
    expect(status.leader?.recorded).toBe(true);
    expect(status).not.toHaveProperty("unrecorded");
  }
});

test("a member that has rejoined is recovering and unhealthy until it has applied its log", () => {
  const rejoined = createNodeState({ ...withLeader(alone, 10), registered: false }, [
    viewWith(all),
  ]);
  const member = { ...(rejoined.member ?? expect.unreachable()), isCaughtUp: () => false };
  const applying = { ...rejoined, member };
  expect(getHealthReason(applying)).toBe("recovering: this boot has not applied its log yet");
  expect(getNodeStatus(applying, nowMs).role).toBe("recovering");
  expect(getNodeStatus(rejoined, nowMs).role).toBe("follower");
});

test("a member is unhealthy while it fetches or reads the leader's snapshot", () => {
  const follower = withLeader(alone, 10);
  const healthWith = (change: object) =>
    getHealth(createNodeState({ ...follower, ...change }, [viewWith(all)]), nowMs);
  const [ahead, applied] = [1, 0].map((by) => ({ at: { index: follower.commitIndex + by } }));
  expect(healthWith({ incomingSnapshot: ahead, snapshot: applied })).toEqual({
    ok: false,
    condition: "snapshot",
    reason: "behind: it is fetching the leader's snapshot",
  });
  expect(healthWith({ snapshot: ahead })).toEqual({
    ok: false,
    condition: "snapshot",
    reason: "behind: it is reading the leader's snapshot",
  });
  expect(healthWith({ incomingSnapshot: applied, snapshot: applied })).toEqual({ ok: true });
});

test("a member whose disk completes no write is unhealthy, though no write has failed", () => {
  const diskWaitMs = 7 * alone.setup.suspectAfterMs;
  expect(getHealth(createNodeState({ ...alone, diskWaitMs }, [viewWith(all)]), nowMs)).toEqual({
    ok: false,
    condition: "disk",
    reason: `the disk has completed no write for ${diskWaitMs / 1_000} s`,
  });
});
