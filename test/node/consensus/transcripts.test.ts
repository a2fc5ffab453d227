/** Transcripts of the protocol's main scenarios, kept in files for people to read. */
import { expect, test } from "vitest";
import { leave } from "../../simulation/contract/roster.ts";
import { type Stage, setStage } from "../../simulation/stage.ts";
import { join } from "../../simulation/world/operators.ts";

const [a, b, c, d] = [0, 1, 2, 3];
const quiet = { network: { delayMs: 1, jitterMs: 0, loss: 0, duplication: 0, ordered: true } };

const omitted = /connected to|note (leader-suspected|no-confidence)/;

/** What happened since line `from`, without times, new connections and the election's log lines. */
function transcript(stage: Stage, from: number): string {
  const lines = stage.world.trace.lines().slice(from);
  const messages = lines.map((line) => line.slice(10)).filter((line) => !omitted.test(line));
  return `${messages.join("\n")}\n`;
}

/** Where the transcript begins, once earlier events have settled. */
function linesSoFar(stage: Stage): number {
  stage.run(3);
  return stage.world.trace.lines().length;
}

test("the messages of a normal write match the recorded transcript", async () => {
  const stage = setStage(3, quiet, true);
  const from = linesSoFar(stage);
  expect(stage.increment(a, 1)).toBe(1);
  stage.run(3);
  await expect(transcript(stage, from)).toMatchFileSnapshot("./normal-write.txt");
});

test("the messages of a leader failover match the recorded transcript", async () => {
  const stage = setStage(3, quiet, true);
  const from = linesSoFar(stage);
  stage.crash(a);
  const leading = () => stage.process(b).replica().leadership;
  stage.until("B is active", () => leading()?.stage === "active");
  stage.run(3);
  await expect(transcript(stage, from)).toMatchFileSnapshot("./failover.txt");
});

test("the messages of a restarted member's rejoin match the recorded transcript", async () => {
  const stage = setStage(3, quiet, true);
  const disk = stage.crash(c);
  const from = linesSoFar(stage);
  stage.start(c, disk);
  stage.untilWell();
  await expect(transcript(stage, from)).toMatchFileSnapshot("./rejoin.txt");
});

test("the messages of a cold start, after all members restart, match the recorded transcript", async () => {
  const stage = setStage(3, quiet, true);
  expect(stage.increment(a, 1)).toBe(1);
  const disks = [a, b, c].map((slot) => stage.crash(slot));
  const from = linesSoFar(stage);
  disks.forEach((disk, slot) => void stage.start(slot, disk));
  stage.untilWell();
  await expect(transcript(stage, from)).toMatchFileSnapshot("./cold-start.txt");
});

test("the messages of a node's registration, catch-up and admission match the recorded transcript", async () => {
  const stage = setStage(3, { ...quiet, siteCount: 4 }, true);
  expect(stage.increment(a, 1)).toBe(1);
  const from = linesSoFar(stage);
  const host = stage.world.hosts[d];
  if (host !== undefined) join(stage.world, host, "kept");
  const joining = () => host?.processes.at(-1)?.replica();
  stage.until("D is a member", () => joining()?.status === "normal");
  stage.untilWell();
  await expect(transcript(stage, from)).toMatchFileSnapshot("./admit.txt");
});

test("the messages of a member's request to leave and its removal match the recorded transcript", async () => {
  const stage = setStage(3, quiet, true);
  const from = linesSoFar(stage);
  stage.mine({ name: "leave of C", call: leave(stage.process(c).boot.member) });
  const listed = () => stage.world.chain.head().roster.members.length;
  stage.until("C is removed", () => listed() === 2);
  stage.until("A is active", () => stage.process(a).replica().leadership?.stage === "active");
  stage.run(5);
  await expect(transcript(stage, from)).toMatchFileSnapshot("./remove.txt");
});

test("the messages of a checkpoint and its certification match the recorded transcript", async () => {
  const stage = setStage(3, { ...quiet, checkpointMs: 500 }, true);
  const certified = () =>
    stage.process(a).replica().certification.certificate?.checkpoint.index ?? 0;
  stage.until("the term-start is certified", () => certified() > 0);
  const from = linesSoFar(stage);
  expect(stage.increment(b, 1)).toBe(1);
  const known = certified();
  stage.until("the increment is certified", () => certified() > known);
  stage.run(5);
  await expect(transcript(stage, from)).toMatchFileSnapshot("./checkpoint.txt");
});
