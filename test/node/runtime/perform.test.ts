import { expect, test } from "vitest";
import type { Checkpoint } from "../../../node/src/consensus/checkpoints/checkpoint.ts";
import type { Input } from "../../../node/src/consensus/input.ts";
import type { Body, Entry } from "../../../node/src/consensus/state/entry.ts";
import { type Hash, noHash, term } from "../../../node/src/consensus/state/ids.ts";
import { boot } from "../../../node/src/consensus/state/replica.ts";
import { createCalls } from "../../../node/src/runtime/calls/calls.ts";
import { createForwardedWrites } from "../../../node/src/runtime/calls/forwardedWrites.ts";
import { createPerformer, exitInvariant, exitReplaced } from "../../../node/src/runtime/perform.ts";
import { createElectionLog } from "../../../node/src/runtime/report/electionLog.ts";
import type { ExternalEffect } from "../../../node/src/runtime/runner.ts";
import { createReplicated } from "../../../node/src/runtime/state/replicated.ts";
import { recordingLog } from "../../support/recorders.ts";
import { storeOptions, versionRaised } from "../../support/storeCommands.ts";
import { makeBoot, makeEntries, makeSetup } from "../consensus/support.ts";

const signature = `0x${"1b".repeat(65)}`;

/** A performer of a replica that has committed a command and, at index 2, a mark. */
function setUp(sign: () => Promise<string> = () => Promise.resolve(signature), refusedIndex = 0) {
  const inputs: Input[] = [];
  const signed: Checkpoint[] = [];
  const halts: { exitCode: number; why: string }[] = [];
  const { log, lines } = recordingLog();
  const limits = { commandMsMax: 1_000, readMsMax: 1_000, waitingMax: 10 };
  const calls = createCalls(limits, () => 0);
  const forwardedWrites = createForwardedWrites({
    ...storeOptions,
    callMsMax: 1_000,
    nowMs: () => 0,
  });
  const replica = boot(makeSetup(makeBoot(0)), { promised: null, snapshot: null, entries: [] }, 0);
  const performer = createPerformer({
    replicated: createReplicated(storeOptions),
    calls,
    forwardedWrites,
    fetchFiles: () => expect.fail(),
    contractRequester: { submit: () => expect.fail(), idle: () => Promise.resolve() },
    signCheckpoint: (checkpoint) => {
      signed.push(checkpoint);
      return sign();
    },
    input: (input) => inputs.push(input),
    onStateHashed: () => undefined,
    refreshView: () => undefined,
    snapshotEvery: 3,
    maySnapshotAt: (index) => index !== refusedIndex,
    log,
    names: { forWallet: (wallet) => wallet.replace("0x", "node") },
    elections: createElectionLog(log, () => 0),
    onInternalError: () => expect.fail(),
    onHalt: (exitCode, why) => halts.push({ exitCode, why }),
  });
  const perform = (effect: ExternalEffect): void => performer(effect, replica);
  const initialEntries = makeEntries([
    [1, versionRaised],
    [1, { kind: "mark" }],
  ]);
  perform({ kind: "commit", entries: initialEntries });
  const [hashed] = inputs.splice(0);
  if (hashed?.kind !== "state-hashed") expect.fail();
  const following = (body: Body): Entry[] => makeEntries([[1, body]], initialEntries[1]);
  return { perform, following, hashed, calls, forwardedWrites, inputs, signed, halts, lines };
}

const checkpointAt = (index: number, stateHash: Hash): Checkpoint => ({
  beginning: noHash,
  index,
  logRoot: noHash,
  stateHash,
});
const turn = () => new Promise((resolve) => setImmediate(resolve));

test("no capture begins at an index that the core would refuse", async () => {
  const { perform, following, inputs } = setUp(undefined, 3);
  const third = following({ kind: "mark" });
  perform({ kind: "commit", entries: third });
  perform({ kind: "commit", entries: makeEntries([[1, { kind: "mark" }]], third[0]) });
  const listCaptured = () => inputs.filter(({ kind }) => kind === "state-captured");
  await expect.poll(listCaptured).toMatchObject([{ index: 4 }]);
});

test("applying a mark entry produces the hash of the state at its index", () => {
  const { hashed } = setUp();
  expect(hashed).toEqual({ kind: "state-hashed", index: 2, stateHash: expect.any(String) });
});

test("an entry of a later term ends the forwarded writes that are not in the log", async () => {
  const { perform, following, forwardedWrites } = setUp();
  const result = forwardedWrites.forward(term(1), () => new Promise(() => undefined));
  const ofTerm1 = following({ kind: "mark" });
  const ofTerm2 = makeEntries([[2, { kind: "mark" }]], ofTerm1[0]);
  perform({ kind: "commit", entries: [...ofTerm1, ...ofTerm2] });
  await expect(result).rejects.toMatchObject({ fault: { code: "leader.unknown" } });
});

test("a checkpoint that matches this replica's state is signed", async () => {
  const { perform, hashed, inputs, signed } = setUp();
  const checkpoint = checkpointAt(2, hashed.stateHash);
  perform({ kind: "sign-checkpoint", checkpoint });
  await turn();
  expect(signed).toEqual([checkpoint]);
  expect(inputs).toEqual([{ kind: "checkpoint-signed", signed: { checkpoint, signature } }]);
});

test("a checkpoint is not signed by a replica that did not apply its mark entry", async () => {
  const { perform, hashed, inputs, signed, halts, lines } = setUp();
  perform({ kind: "sign-checkpoint", checkpoint: checkpointAt(1, hashed.stateHash) });
  await turn();
  expect([...inputs, ...signed, ...halts]).toEqual([]);
  expect(lines).toMatchObject([{ level: "debug", fields: { index: 1 } }]);
});

test("a checkpoint of a different state is never signed, and halts the process", async () => {
  const { perform, inputs, signed, halts } = setUp();
  perform({ kind: "sign-checkpoint", checkpoint: checkpointAt(2, noHash) });
  await turn();
  expect([...inputs, ...signed]).toEqual([]);
  expect(halts).toMatchObject([{ exitCode: exitInvariant }]);
});

test("a signing failure is logged, and has no other effect", async () => {
  const { perform, hashed, inputs, halts, lines } = setUp(() =>
    Promise.reject(new Error("no key")),
  );
  perform({ kind: "sign-checkpoint", checkpoint: checkpointAt(2, hashed.stateHash) });
  await turn();
  expect([...inputs, ...halts]).toEqual([]);
  expect(lines).toMatchObject([{ level: "warn", fields: { index: 2, reason: "Error: no key" } }]);
});

test("a state divergence ends the process, and reports both hashes and the index", () => {
  const { perform, following, hashed, halts, lines } = setUp();
  const checkpoint = checkpointAt(2, noHash);
  perform({ kind: "commit", entries: following({ kind: "checkpoint", checkpoint }) });
  expect(halts).toEqual([{ exitCode: exitInvariant, why: expect.any(String) }]);
  for (const part of ["index 2", hashed.stateHash, noHash]) {
    expect(halts[0]?.why).toContain(part);
  }
  const fields = { index: 2, own: hashed.stateHash, expected: noHash };
  expect(lines).toMatchObject([{ level: "error", fields, sentence: halts[0]?.why }]);
});

test("a state that has diverged is neither snapshotted nor read, and no further checkpoint is signed", async () => {
  const { perform, following, hashed, calls, inputs, signed, halts } = setUp();
  let readable = false;
  const reading = calls.waitUntilApplied(3).then(() => {
    readable = true;
  });
  const diverging = following({ kind: "checkpoint", checkpoint: checkpointAt(2, noHash) });
  perform({ kind: "commit", entries: diverging });
  perform({ kind: "sign-checkpoint", checkpoint: checkpointAt(2, hashed.stateHash) });
  perform({ kind: "halt", reason: "replaced", detail: "too late" });
  await turn();
  expect([...inputs, ...signed]).toEqual([]);
  expect(halts).toHaveLength(1);
  expect(readable).toBe(false);

  // With the right checkpoint, the same commit is captured and read.
  const other = setUp();
  const right = checkpointAt(2, other.hashed.stateHash);
  other.perform({
    kind: "commit",
    entries: other.following({ kind: "checkpoint", checkpoint: right }),
  });
  await expect.poll(() => other.inputs).toMatchObject([{ kind: "state-captured", index: 3 }]);
  calls.onApplied(3);
  await reading;
});

test("a signature that arrives after a halt is dropped", async () => {
  let finish = (_: string): void => expect.fail();
  const pending = new Promise<string>((resolve) => {
    finish = resolve;
  });
  const { perform, hashed, inputs, signed, halts } = setUp(() => pending);
  perform({ kind: "sign-checkpoint", checkpoint: checkpointAt(2, hashed.stateHash) });
  perform({ kind: "halt", reason: "replaced", detail: "another boot" });
  finish(signature);
  await turn();
  expect(signed).toHaveLength(1);
  expect(inputs).toEqual([]);
  expect(halts).toEqual([{ exitCode: exitReplaced, why: "another boot" }]);
});

const vote = "no confidence in node1, with node2 as successor";

test.each([
  ["leader-suspected", "silent", "node1 has been silent for 1.0 s: suspecting the leader"],
  [
    "leader-suspected",
    "not-serving",
    "node1 has not been serving for 1.0 s: suspecting the leader",
  ],
  [
    "leader-suspected",
    "endpoint-unreachable",
    "node1 has not responded at its client endpoint for 1.0 s: suspecting the leader",
  ],
  ["leader-suspected", "cannot-pay", "node1 cannot pay for the cold start: suspecting the leader"],
  ["no-confidence-signed", "", `voted ${vote}`],
  [
    "no-confidence-cast",
    "",
    `the election is taking long: sending the vote of ${vote}, directly to the chain`,
  ],
  ["no-confidence-withdrawn", "", "withdrew the vote of no confidence in node1"],
  ["became-leader", "", "became-leader"],
])("the consensus event %s %s is logged as one line: %s", (event, cause, sentence) => {
  const { perform, lines } = setUp();
  const detail = { leader: "0x1", successor: "0x2", mandate: 3, cause, waitedMs: 1_024 };
  perform({ kind: "note", severity: "info", event, detail });
  expect(lines).toMatchObject([{ level: "info", fields: { event, ...detail }, sentence }]);
});
