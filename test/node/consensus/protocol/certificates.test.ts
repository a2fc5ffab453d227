/** protocol.md, 12.7, 12.9 and 12.10: what a quorum's signatures are used for. */
import { expect, test } from "vitest";
import type { Checkpoint } from "../../../../node/src/consensus/checkpoints/checkpoint.ts";
import { type Boot, hash, noHash } from "../../../../node/src/consensus/state/ids.ts";
import type { Replica } from "../../../../node/src/consensus/state/replica.ts";
import { step } from "../../../../node/src/consensus/step.ts";
import { a, b, c, d } from "../boots.ts";
import {
  connect,
  findEffects,
  findMessages,
  hashGenesis,
  makeRoster,
  makeView,
  observeView,
  receive,
  registered,
  stepAll,
  tick,
  withColdStart,
} from "../support.ts";
import { type Cluster, createServingCluster } from "./cluster.ts";

const view = makeView(makeRoster([a, b, c]), 1, a);
const checkpointAt = (index: number, changes: Partial<Checkpoint> = {}): Checkpoint => ({
  beginning: hashGenesis(view.roster),
  index,
  logRoot: hash("1a".repeat(32)),
  stateHash: hash("5a".repeat(32)),
  ...changes,
});
const checkpoint = checkpointAt(7);
const fakeSignature = ({ member }: Boot) => `0x${member.slice(2, 4)}`;

const receiveSignature = (from: Boot, of: Checkpoint = checkpoint, wanting = false) =>
  receive(from, {
    kind: "checkpoint-signature",
    wanting,
    checkpoint: of,
    signature: fakeSignature(from),
  });
const ownSignature = (self: Boot, of: Checkpoint = checkpoint) => {
  const signed = { checkpoint: of, signature: fakeSignature(self) };
  return { kind: "checkpoint-signed", signed } as const;
};
const getCertificate = ({ certification }: Replica) => certification.certificate;
const member = registered(b, view, [a, c]);

test("12.7 the checkpoint signatures of a quorum form a certificate, in slot order", () => {
  const alone = stepAll(member, [ownSignature(b)]).replica;
  expect(getCertificate(alone)).toBeNull();
  expect(getCertificate(step(alone, receiveSignature(a)).replica)).toEqual({
    checkpoint,
    signatures: [a, b].map((one) => ({ member: one.member, signature: fakeSignature(one) })),
  });
});

test("12.7 signatures for different checkpoints, from non-members or from revoked members do not add up", () => {
  const revoking = step(member, observeView({ ...view, revoked: [c.member] })).replica;
  const mismatched = [
    ownSignature(b),
    receiveSignature(a, checkpointAt(8)),
    receiveSignature(d),
    receiveSignature(c),
  ];
  expect(getCertificate(stepAll(revoking, mismatched).replica)).toBeNull();
  const otherState = checkpointAt(7, { stateHash: hash("5b".repeat(32)) });
  expect(
    getCertificate(stepAll(member, [ownSignature(b), receiveSignature(a, otherState)]).replica),
  ).toBeNull();
});

test.each([
  { who: "non-member", liar: d, kept: 0 },
  { who: "member", liar: c, kept: 8 },
])(
  "12.7 the other members get their certificate, whatever checkpoints one $who sends",
  ({ liar, kept }) => {
    const far = Array.from({ length: 20 }, (_, at) =>
      receiveSignature(liar, checkpointAt(2 ** 47 + at)),
    );
    const flooded = stepAll(member, far).replica;
    expect(flooded.certification.open).toHaveLength(kept);
    expect(
      getCertificate(stepAll(flooded, [ownSignature(b), receiveSignature(a)]).replica),
    ).toMatchObject({
      checkpoint,
    });
  },
);

test("12.7 a newer certificate replaces an older one, but not the reverse", () => {
  const older = stepAll(member, [ownSignature(b), receiveSignature(a)]).replica;
  const newer = stepAll(older, [
    receiveSignature(a, checkpointAt(9)),
    receiveSignature(c, checkpointAt(9)),
  ]).replica;
  expect(getCertificate(newer)?.checkpoint.index).toBe(9);
  const late = stepAll(newer, [
    receiveSignature(a, checkpointAt(8)),
    receiveSignature(c, checkpointAt(8)),
  ]).replica;
  expect(getCertificate(late)?.checkpoint.index).toBe(9);
});

test("12.7 a member that lacks a certificate resends its own checkpoint signature", () => {
  const alone = stepAll(member, [ownSignature(b)]).replica;
  expect(findMessages(step(alone, tick(999)).effects, "checkpoint-signature")).toEqual([]);
  const again = step(alone, tick(1_000));
  const expectedMessage = {
    kind: "checkpoint-signature",
    wanting: true,
    checkpoint,
    signature: fakeSignature(b),
  };
  expect(findMessages(again.effects, "checkpoint-signature", a)).toEqual([expectedMessage]);
  expect(findMessages(again.effects, "checkpoint-signature", c)).toEqual([expectedMessage]);

  const certified = step(again.replica, receiveSignature(c)).replica;
  expect(findMessages(step(certified, tick(5_000)).effects, "checkpoint-signature")).toEqual([]);
});

test("12.7 a member that has a certificate replies to a signature request with its own signature", () => {
  const certified = stepAll(member, [ownSignature(b), receiveSignature(a)]).replica;
  const result = step(certified, receiveSignature(c, checkpoint, true));
  expect(findMessages(result.effects, "checkpoint-signature", c)).toEqual([
    { kind: "checkpoint-signature", wanting: false, checkpoint, signature: fakeSignature(b) },
  ]);
  expect(
    findMessages(step(certified, receiveSignature(c)).effects, "checkpoint-signature"),
  ).toEqual([]);
});

test("12.7 a node that becomes reachable is sent the latest checkpoint signature", () => {
  const alone = stepAll(member, [ownSignature(b)]).replica;
  expect(findMessages(stepAll(alone, connect(d)).effects, "checkpoint-signature", d)).toHaveLength(
    1,
  );
});

/** An active leader that has a certificate for index 7, and writes an anchor to the chain every `anchorEveryMs`. */
function certified(anchorEveryMs: number | null): Cluster {
  const cluster = createServingCluster([a, b, c], { anchorEveryMs });
  cluster.take(a, ownSignature(a), receiveSignature(b));
  cluster.take(b, ownSignature(b), receiveSignature(a));
  return cluster;
}
const anchors = (cluster: Cluster, by: Boot) =>
  findEffects(cluster.effects(by), "anchor").map((anchor) => anchor.checkpoint.index);

test("12.9 the leader anchors its newest certificate on the chain at intervals", () => {
  const cluster = certified(2_000);
  cluster.pass(1_900);
  expect(anchors(cluster, a)).toEqual([]);
  cluster.pass(100);
  expect(findEffects(cluster.effects(a), "anchor")).toEqual([
    { kind: "anchor", mandate: 1, ...cluster.replica(a).certification.certificate },
  ]);
  cluster.take(a, ownSignature(a, checkpointAt(9)), receiveSignature(b, checkpointAt(9)));
  cluster.pass(1_900);
  expect(anchors(cluster, a)).toEqual([7]);
  cluster.pass(100);
  expect(anchors(cluster, a)).toEqual([7, 9]);
  expect(anchors(cluster, b)).toEqual([]);
});

test("12.9 an anchor that the contract does not show is sent again after a minute", () => {
  const cluster = certified(100_000);
  cluster.pass(159_900);
  expect(anchors(cluster, a)).toEqual([7]);
  cluster.pass(100);
  expect(anchors(cluster, a)).toEqual([7, 7]);
});

test("12.9 by default nothing is anchored", () => {
  const cluster = certified(null);
  cluster.pass(20_000);
  expect(anchors(cluster, a)).toEqual([]);
});

test.each([
  { why: "is already on the chain", change: { anchor: { ...checkpoint } } },
  { why: "belongs to an earlier beginning", change: withColdStart(view, view.roster, 1) },
])("12.9 a certificate that $why is not anchored", ({ change }) => {
  const cluster = certified(2_000);
  cluster.show({ ...view, ...change }, a);
  cluster.pass(10_000);
  expect(anchors(cluster, a)).toEqual([]);
});

const hourMs = 3_600_000;
const anchoredAt = (index: number) => ({ ...view, anchor: checkpointAt(index) });
const warnings = (cluster: Cluster, by: Boot) =>
  findEffects(cluster.effects(by), "note").filter(({ event }) => event === "anchor-lost");

function certifyAt(cluster: Cluster, index: number): void {
  cluster.take(a, ownSignature(a, checkpointAt(index)), receiveSignature(b, checkpointAt(index)));
}

function reportMined(cluster: Cluster): void {
  const certificate = cluster.replica(a).certification.certificate ?? expect.unreachable();
  cluster.take(a, { kind: "anchor-mined", certificate });
}

test("12.13 an anchor that the chain drops is sent again at once, and then each minute", () => {
  const cluster = certified(hourMs);
  cluster.show(anchoredAt(7));
  cluster.show(anchoredAt(3));
  cluster.pass(100);
  expect(anchors(cluster, a)).toEqual([7]);
  cluster.show(anchoredAt(3));
  cluster.pass(60_000);
  expect(anchors(cluster, a)).toEqual([7, 7]);
  for (const member of [a, b])
    expect(warnings(cluster, member)).toMatchObject([
      { severity: "warn", detail: { anchorIndex: 7, shownIndex: 3 } },
    ]);
});

test("12.13 a mined anchor that no view has shown is lost after ten seconds", () => {
  const cluster = certified(hourMs);
  reportMined(cluster);
  certifyAt(cluster, 9);
  cluster.show(view);
  cluster.pass(10_000);
  expect([anchors(cluster, a), warnings(cluster, a)]).toEqual([[], []]);
  cluster.show(view);
  cluster.pass(100);
  expect(anchors(cluster, a)).toEqual([7]);
});

test("12.13 a leader without a certificate for the lost anchor waits for one", () => {
  const cluster = certified(hourMs);
  cluster.show(anchoredAt(8));
  cluster.show(view);
  cluster.pass(100);
  certifyAt(cluster, 9);
  cluster.pass(100);
  expect(anchors(cluster, a)).toEqual([9]);
});

test.each(["flap", "are stuck"])("12.13 endpoints that %s cost one new anchor", (fault) => {
  const cluster = certified(hourMs);
  cluster.show(anchoredAt(5));
  for (let turn = 0; turn < 5; turn += 1) {
    cluster.show(anchoredAt(3));
    cluster.pass(30_000);
    if (fault === "flap") cluster.show(anchoredAt(7));
    else if (turn === 0) reportMined(cluster);
    certifyAt(cluster, 9 + turn);
  }
  expect(new Set(anchors(cluster, a))).toEqual(new Set([7]));
});

test("12.13 endpoints that flap do not postpone the regular anchor", () => {
  const cluster = certified(4_000);
  cluster.show(anchoredAt(5));
  for (let turn = 0; turn < 4; turn += 1) {
    cluster.show(anchoredAt(3));
    cluster.show(anchoredAt(5));
    cluster.pass(1_000);
  }
  expect(anchors(cluster, a)).toEqual([7]);
});

const forked = checkpointAt(7, { logRoot: hash("1b".repeat(32)) });
const reports = (self: Boot, culprit: Boot, of: Checkpoint) => {
  const others = [a, b, c].filter((one) => one !== self);
  const observer = registered(self, view, others);
  const { effects } = stepAll(observer, [receiveSignature(culprit), receiveSignature(culprit, of)]);
  return findEffects(effects, "report-equivocation");
};

test("12.10 the leader reports a member that signed two roots for one index", () => {
  const signature = fakeSignature(c);
  expect(reports(a, c, forked)).toEqual([
    {
      kind: "report-equivocation",
      mandate: 1,
      member: c.member,
      signed: [
        { checkpoint, signature },
        { checkpoint: forked, signature },
      ],
    },
  ]);
  expect(reports(b, c, forked)).toEqual([]);
});

test("12.10 a leader that signed two roots for one index is reported by the first of the other members", () => {
  expect(reports(b, a, forked)).toHaveLength(1);
  expect(reports(c, a, forked)).toEqual([]);
});

test.each([
  { differ: "in index", other: { ...forked, index: 8 } },
  { differ: "in their beginning", other: { ...forked, beginning: noHash } },
  {
    differ: "only in the state hash",
    other: checkpointAt(7, { stateHash: hash("5b".repeat(32)) }),
  },
])("12.10 checkpoints that differ $differ are not evidence of equivocation", ({ other }) => {
  expect(reports(a, c, other)).toEqual([]);
});

test("12.10 two roots signed by different members are not evidence of equivocation", () => {
  const observer = registered(a, view, [b, c]);
  const { effects } = stepAll(observer, [receiveSignature(c), receiveSignature(b, forked)]);
  expect(findEffects(effects, "report-equivocation")).toEqual([]);
});
