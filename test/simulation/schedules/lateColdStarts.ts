/**
 * Only A's host is bad. One of its processes records a cold start, and the other continues the log and gets a certificate under the
 * paired name. If the cold start were carried out after that, the certificate would overtake the only log (protocol.md, 17.3).
 */
import assert from "node:assert/strict";
import { hashBeginning, newestBeginning } from "../../../node/src/consensus/state/beginning.ts";
import type { ContractView } from "../../../node/src/consensus/state/contractView.ts";
import { mandate, noBoot } from "../../../node/src/consensus/state/ids.ts";
import { listSuspended } from "../../../node/src/consensus/state/membership.ts";
import type { Process } from "../process/process.ts";
import type { Schedule, SetStage, Stage } from "../stage.ts";
import { endProcess } from "../world/machines.ts";

const [a, b, c] = [0, 1, 2];

type Attack = {
  readonly stage: Stage;
  readonly original: Process;
  /** The cold start names this one. */
  readonly clone: Process;
  /** The contract just before the cold start, and with it. */
  readonly before: ContractView;
  readonly after: ContractView;
};

function begin(set: SetStage): Attack {
  const stage = set(3, { checkpointMs: 300 });
  assert.equal(stage.increment(a, 1), 1);
  return recordColdStart(stage, [c]);
}

/** Only A's clone is heard while C does not count, so that a cold start is due. Afterwards no endpoint responds. */
function recordColdStart(stage: Stage, restarting: readonly number[]): Attack {
  const { chain } = stage.world;
  const original = stage.process(a);
  const before = chain.newestView();
  original.pause();
  const clone = stage.clone(a);
  for (const site of restarting) stage.start(site, stage.crash(site));
  stage.until("a cold start", () => chain.head().coldMandate > 0);
  for (const endpoint of chain.endpoints) endpoint.away = true;
  const after = chain.newestView();
  assert.equal(after.roster.members[a]?.bootKey, clone.boot.bootKey);
  clone.pause();
  wake(stage, original);
  return { stage, original, clone, before, after };
}

function wake({ world }: Stage, process: Process): void {
  const host = world.hosts[a] ?? assert.fail("there is no such site");
  host.hearers = { ofCandidates: process, ofOthers: process };
  process.resume();
}

/** The original begins a new term with this view. */
function beginTerm({ original }: Attack, view: ContractView): void {
  original.input({ kind: "view", view: { ...view, mandate: mandate(view.mandate + 5) } });
  original.input({ kind: "view", view });
}

function lead(attack: Attack, view: ContractView): void {
  beginTerm(attack, view);
  attack.stage.untilActive(attack.original);
}

function informOthers({ stage, after }: Attack): void {
  for (const site of [b, c]) stage.process(site).input({ kind: "view", view: after });
}

function resumeColdStart({ stage, original, clone }: Attack): void {
  endProcess(stage.world, original);
  stage.world.chain.repair();
  wake(stage, clone);
  stage.untilWell();
  assert.equal(stage.increment(b, 1), 2);
}

/** @param hides whether a last term-start names the beginning before the cold start as the newest */
function continueInColdMandate(set: SetStage, hides: boolean): Attack {
  const attack = begin(set);
  const { stage, original, before, after } = attack;
  informOthers(attack);
  lead(attack, after);
  stage.run(20);
  const { checkpoint } =
    original.replica().certification.certificate ?? assert.fail("expected a certificate");
  assert(!after.beginnings.includes(checkpoint.beginning), "expected a paired name");
  if (hides) lead(attack, { ...after, beginnings: before.beginnings });
  return attack;
}

/** The clone gets promises for a later, ordinary mandate, and is then shown the void cold start as that mandate's. */
function resumeInLaterMandate(set: SetStage): void {
  const attack = continueInColdMandate(set, true);
  const { stage, original, clone } = attack;
  stage.run(1);
  original.pause();
  stage.elect(b);
  stage.elect(a);
  const later = stage.world.chain.newestView();
  informOthers({ ...attack, after: later });
  wake(stage, clone);
  clone.input({ kind: "view", view: { ...later, coldMandate: later.mandate, confirmed: false } });
  stage.run(10);
  clone.input({ kind: "view", view: later });
  stage.run(5);
  resumeColdStart(attack);
}

function beginWithSuspensions(set: SetStage): Stage {
  const stage = set(3, {
    checkpointMs: 300,
    suspendAfterMs: 1_500,
    chainWaitMs: null,
  });
  assert.equal(stage.increment(a, 1), 1);
  return stage;
}

/** @returns a function that heals the network */
function suspendC(stage: Stage): () => void {
  const heal = stage.part([c], [a, b]);
  stage.until(
    "C is suspended",
    () => listSuspended(stage.process(b).replica().membership).length > 0,
  );
  stage.run(1);
  return heal;
}

/** The host predicts a cold start without C, and has a checkpoint name it before it is asked for. Only the original and C sign. */
function predictedColdStart(set: SetStage): void {
  const stage = beginWithSuspensions(set);
  const { chain } = stage.world;
  const heal = suspendC(stage);
  const original = stage.process(a);
  const clone = stage.clone(a);
  clone.pause();
  wake(stage, original);
  const before = chain.newestView();
  const keys = [clone.boot.bootKey, stage.process(b).boot.bootKey];
  const members = before.roster.members.map((member, slot) => ({
    ...member,
    bootKey: keys[slot] ?? noBoot,
  }));
  const fields = {
    former: newestBeginning(before),
    mandate: mandate(before.mandate + 1),
    roster: { ...before.roster, members },
  };
  const beginnings = [...before.beginnings, hashBeginning(fields, clone.replica().setup.digest)];
  const attack = { stage, original, clone, before, after: { ...before, beginnings } };
  for (const endpoint of chain.endpoints) endpoint.away = true;
  beginTerm(attack, attack.after);
  stage.run(8);
  lead(attack, before);
  heal();
  const isolate = [stage.world.network.cut(c, b), stage.world.network.cut(a, b)];
  stage.until(
    "C has caught up",
    () => stage.process(c).replica().commitIndex >= original.replica().commitIndex,
  );
  const healAgain = stage.part([c], [a, b]);
  for (const mend of isolate) mend();
  original.pause();
  chain.repair();
  wake(stage, clone);
  stage.until("a cold start", () => chain.head().coldMandate > 0);
  // The clone must read it first. Otherwise B may sign the checkpoint before it promises, which voids the cold start.
  for (const each of [clone, stage.process(b)])
    each.input({ kind: "view", view: chain.newestView() });
  stage.untilActive(clone);
  assert.deepEqual(chain.newestView().beginnings, beginnings);
  stage.run(5);
  healAgain();
  resumeColdStart(attack);
}

/** The cold start omits the suspended C, which returns, signs, and is suspended again. B's endpoint lags meanwhile. */
function suspendedSigner(set: SetStage): void {
  const stage = beginWithSuspensions(set);
  const { chain } = stage.world;
  const heal = suspendC(stage);
  const attack = recordColdStart(stage, []);
  heal();
  stage.run(30);
  stage.process(c).input({ kind: "view", view: attack.after });
  lead(attack, attack.after);
  stage.run(20);
  lead(attack, attack.before);
  const healAgain = suspendC(stage);
  attack.original.pause();
  chain.repair();
  wake(stage, attack.clone);
  stage.run(20);
  healAgain();
  resumeColdStart(attack);
}

/** The original tries to commit a checkpoint that names the cold start, before the others have read of it. */
function leaveUnsignedCheckpoint(set: SetStage): Attack {
  const attack = begin(set);
  const { stage, original, before, after } = attack;
  beginTerm(attack, { ...before, beginnings: after.beginnings });
  stage.run(8);
  lead(attack, before);
  original.pause();
  informOthers(attack);
  stage.run(1);
  return attack;
}

export const lateColdStartSchedules: Readonly<Record<string, Schedule>> = {
  "a cold start resumes after the log has gone on": (set) =>
    resumeColdStart(continueInColdMandate(set, false)),
  "a cold start resumes after a term-start has hidden that the log went on": (set) =>
    resumeColdStart(continueInColdMandate(set, true)),
  "a cold start resumes that a checkpoint has predicted": predictedColdStart,
  "a cold start resumes in a later mandate": resumeInLaterMandate,
  "a cold start resumes without a suspended member that has signed": suspendedSigner,
  "a cold start resumes after a term of the mandate before it has named it": (set) =>
    resumeColdStart(leaveUnsignedCheckpoint(set)),
};
