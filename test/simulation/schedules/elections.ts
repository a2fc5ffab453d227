/** Schedules for elections that the contract has not recorded (protocol.md, section 13). */
import assert from "node:assert/strict";
import type { Election } from "../../../node/src/consensus/message.ts";
import { listUnrecorded } from "../../../node/src/consensus/state/elections.ts";
import { signVote } from "../contract/mandates.ts";
import { revoke } from "../contract/roster.ts";
import { memberAt } from "../names.ts";
import { Violation } from "../oracle/violation.ts";
import type { Scenario } from "../scenarioType.ts";
import type { Schedule, SetStage, Stage } from "../stage.ts";
import { checkContractCatchesUp, checkServesWithoutChain, expiryMs } from "../withoutChain.ts";

const [a, b, c, d, e] = [0, 1, 2, 3, 4];

/** A leads, and blocks are two heartbeats apart. */
export function setElectingStage(
  set: SetStage,
  size: number,
  changes: Partial<Scenario> = {},
): Stage {
  return set(size, { blockMs: 200, ...changes });
}

function expectServesWithout({ world }: Stage, absent: readonly number[], forMs = 0): void {
  const minority = world.hosts.filter(({ site }) => absent.includes(site));
  checkServesWithoutChain(world, minority, forMs);
}

function setEndpointsDown({ world }: Stage, sites: readonly number[]): void {
  world.chain.endpoints.forEach((endpoint, site) => {
    endpoint.away = sites.includes(site);
  });
}

/** A and then B fail while no transaction reaches the chain, so C leads in mandate 3. */
function electTwice(set: SetStage): Stage {
  const stage = setElectingStage(set, 5);
  stage.world.chain.loseTransactions(true);
  stage.crash(a);
  expectServesWithout(stage, [a]);
  stage.crash(b);
  expectServesWithout(stage, [a, b]);
  return stage;
}

const twoLeadersFail: Schedule = (set) => {
  const { world } = electTwice(set);
  world.chain.loseTransactions(false);
  checkContractCatchesUp(world);
  assert.equal(world.chain.head().mandate, 3);
};

const certificateExpires: Schedule = (set) => {
  const stage = setElectingStage(set, 3, { heartbeatMs: 400 });
  stage.world.chain.halt(true);
  stage.crash(a);
  expectServesWithout(stage, [a], expiryMs);
  setEndpointsDown(stage, [c]);
  stage.world.chain.halt(false);
  checkContractCatchesUp(stage.world);
};

/** A missed its own replacement, and is then needed for a quorum. */
const deposedLeaderReturns: Schedule = (set) => {
  const stage = setElectingStage(set, 3);
  stage.world.chain.halt(true);
  const heal = stage.part([a], [b, c]);
  expectServesWithout(stage, [a]);
  stage.crash(c);
  heal();
  expectServesWithout(stage, [c]);
};

/** A's next boot reads that it leads, and promises itself the term in which B leads. */
const deposedLeaderRestarts: Schedule = (set) => {
  const stage = setElectingStage(set, 3);
  stage.world.chain.halt(true);
  const disk = stage.crash(a);
  expectServesWithout(stage, [a]);
  const restarted = stage.start(a, disk);
  stage.run(30);
  if (restarted.replica().status === "normal") return;
  throw new Violation("the cluster recovers", "A has not rejoined after three suspicion times");
};

/** A's last transaction, a handover to E, is mined after both elections. */
const contractGoesAnotherWay: Schedule = (set) => {
  const stage = electTwice(set);
  stage.elect(e);
  stage.world.chain.loseTransactions(false);
  checkContractCatchesUp(stage.world);
};

const successorIsRevoked: Schedule = (set) => {
  const stage = setElectingStage(set, 5);
  stage.world.chain.loseTransactions(true);
  stage.crash(a);
  stage.untilActive(stage.process(b));
  stage.mine({ name: "revocation of B", call: revoke(memberAt(b)) });
  stage.world.chain.loseTransactions(false);
  checkContractCatchesUp(stage.world);
};

/** B, C and D elected B. Once D is revoked, neither E nor B's next boot accepts that certificate, or signs it again. */
const certificateCannotBeRenewed: Schedule = (set) => {
  const stage = setElectingStage(set, 5);
  stage.world.chain.loseTransactions(true);
  const heal = stage.part([e], [a, b, c, d]);
  stage.crash(a);
  stage.untilActive(stage.process(b));
  stage.mine({ name: "revocation of D", call: revoke(memberAt(d)) });
  stage.start(b, stage.crash(b));
  stage.run(5);
  heal();
  stage.run(20);
  stage.world.chain.loseTransactions(false);
  checkContractCatchesUp(stage.world);
};

/** B and C elected B. Once A and C are revoked, no quorum can ever vote again, but A can still hand over. */
const votersAreRevoked: Schedule = (set) => {
  const stage = setElectingStage(set, 3);
  stage.world.chain.loseTransactions(true);
  const heal = stage.part([a], [b, c]);
  stage.untilActive(stage.process(b));
  heal();
  stage.run(20);
  for (const site of [a, c]) stage.mine({ name: "revocation", call: revoke(memberAt(site)) });
  stage.run(10);
  stage.world.chain.loseTransactions(false);
  checkContractCatchesUp(stage.world);
};

/** C and D changed their votes. B and D learn of the certificate for B, and C and E of the one for C. */
const twoCertificates: Schedule = (set) => {
  const stage = setElectingStage(set, 5);
  stage.world.chain.halt(true);
  stage.crash(a);
  tellElection(stage, b, [b, d]);
  tellElection(stage, c, [c, e]);
  expectServesWithout(stage, [a]);
};

/** Each of the two sites hears from the other that a quorum has voted for `successor`. */
function tellElection(stage: Stage, successor: number, [one, other]: [number, number]): void {
  const { mandate, roster } = stage.world.chain.head();
  const deadline = Math.ceil(stage.world.queue.nowMs() / 1_000) + 100;
  const vote = { mandate, leader: memberAt(a), successor: memberAt(successor), deadline };
  const signatures = [b, c, d]
    .map(memberAt)
    .map((member) => ({ member, signature: signVote(member, vote) }));
  const unrecorded: readonly Election[] = [{ ...vote, signatures }];
  const message = {
    kind: "elections",
    rosterHash: roster.hash,
    recorded: null,
    needsView: false,
    unrecorded,
  } as const;
  stage.process(one).input({ kind: "received", from: stage.process(other).boot, message });
  stage.process(other).input({ kind: "received", from: stage.process(one).boot, message });
}

/** B has the lowest slot and reaches only C, which therefore prefers it. D and E prefer C. */
const votesSplit: Schedule = (set) => {
  const stage = setElectingStage(set, 5);
  stage.world.chain.halt(true);
  stage.run(20);
  stage.part([b], [d, e]);
  stage.crash(a);
  expectServesWithout(stage, [a, b]);
};

const handoverWithoutEndpoint: Schedule = (set) => {
  const stage = setElectingStage(set, 3);
  setEndpointsDown(stage, [c]);
  stage.elect(b);
  stage.crash(a);
  expectServesWithout(stage, [a]);
};

/** The provider fails after B has read the handover, and before C has. */
const providerFailsDuringHandover: Schedule = (set) => {
  const stage = setElectingStage(set, 3);
  setEndpointsDown(stage, [c]);
  stage.elect(b);
  stage.crash(a);
  stage.until("B reads the handover", () => stage.process(b).replica().view?.mandate === 2);
  setEndpointsDown(stage, [b, c]);
  expectServesWithout(stage, [a]);
};

const waitsForChain: Schedule = (set) => {
  const stage = set(3, { chainWaitMs: null });
  stage.world.chain.halt(true);
  stage.crash(a);
  stage.run(100);
  for (const { name, replica } of [b, c].map(stage.process)) {
    if (listUnrecorded(replica().elections).length === 0) continue;
    throw new Violation("some elections wait for the chain", `${name} accepted one`);
  }
};

/** B's next boot and C elect C, which needs a cold start. The certificate expires before the chain is back. */
const tooFewNormal: Schedule = (set) => {
  const stage = setElectingStage(set, 3, { heartbeatMs: 400 });
  stage.world.chain.halt(true);
  const disk = stage.crash(a);
  stage.start(b, stage.crash(b));
  stage.run(100);
  // A's next boot may ask for a cold start of its own before it hears of the election.
  stage.world.chain.loseTransactions(true);
  const { replica } = stage.start(a, disk);
  stage.until("A accepts the election", () => listUnrecorded(replica().elections).length > 0);
  stage.world.chain.loseTransactions(false);
  stage.run(expiryMs / 400);
  assert.equal(listUnrecorded(stage.process(c).replica().elections).length, 1);
  stage.world.chain.halt(false);
  stage.untilActive(stage.process(c));
};

export const electionSchedules: Readonly<Record<string, Schedule>> = {
  "two leaders fail while all transactions are lost": twoLeadersFail,
  "a certificate expires while the chain is halted": certificateExpires,
  "a deposed leader returns while the chain is halted": deposedLeaderReturns,
  "a deposed leader restarts while the chain is halted": deposedLeaderRestarts,
  "a handover is mined after two unrecorded elections": contractGoesAnotherWay,
  "an unrecorded leader is revoked": successorIsRevoked,
  "too few members can sign a certificate again": certificateCannotBeRenewed,
  "most members are revoked under an unrecorded leader": votersAreRevoked,
  "one mandate has certificates for two successors": twoCertificates,
  "members that reach different peers prefer different successors": votesSplit,
  "a leader hands over while a member's endpoint is down": handoverWithoutEndpoint,
  "all endpoints fail when only one member has read a handover": providerFailsDuringHandover,
  "the leader fails while the chain is halted, with CHAIN_WAIT_MS=forever": waitsForChain,
  "the leader and a follower fail while the chain is halted": tooFewNormal,
};
