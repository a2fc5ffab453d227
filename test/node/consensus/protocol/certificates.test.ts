/** protocol.md, 12.7, 12.9 and 12.10: what a quorum's signatures are used for. */
import { expect, test } from "vitest";
import type { Checkpoint } from "../../../../node/src/consensus/checkpoints/checkpoint.ts";
import { type Boot, hash, noHash } from "../../../../node/src/consensus/state/ids.ts";
import type { Replica } from "../../../../node/src/consensus/state/replica.ts";
import { step } from "../../../../node/src/consensus/step.ts";
import { a, b, c, d } from "../boots.ts";
import {
  coldAfter,
  connect,
  genesisOf,
  hear,
  messagesOf,
  ofKind,
  registered,
  rosterOfBoots,
  see,
  takeAll,
  tick,
  viewOf,
} from "../support.ts";
import { type Cluster, serving } from "./cluster.ts";

const view = viewOf(rosterOfBoots([a, b, c]), 1, a);
const checkpointAt = (index: number, changes: Partial<Checkpoint> = {}): Checkpoint => ({
  beginning: genesisOf(view.roster),
  index,
  logRoot: hash("1a".repeat(32)),
  stateHash: hash("5a".repeat(32)),
  ...changes,
});
const checkpoint = checkpointAt(7);
const signatureOf = ({ member }: Boot) => `0x${member.slice(2, 4)}`;

const vouch = (from: Boot, of: Checkpoint = checkpoint, wanting = false) =>
  hear(from, {
    kind: "checkpoint-signature",
    wanting,
    checkpoint: of,
    signature: signatureOf(from),
  });
const own = (self: Boot, of: Checkpoint = checkpoint) => {
  const signed = { checkpoint: of, signature: signatureOf(self) };
  return { kind: "checkpoint-signed", signed } as const;
};
const certificateOf = ({ certification }: Replica) => certification.certificate;
const member = registered(b, view, [a, c]);

test("12.7 the signatures of a quorum form the certificate, in slot order", () => {
  const alone = takeAll(member, [own(b)]).replica;
  expect(certificateOf(alone)).toBeNull();
  expect(certificateOf(step(alone, vouch(a)).replica)).toEqual({
    checkpoint,
    signatures: [a, b].map((one) => ({ member: one.member, signature: signatureOf(one) })),
  });
});

test("12.7 signatures for different checkpoints, from non-members or from revoked members do not add up", () => {
  const revoking = step(member, see({ ...view, revoked: [c.member] })).replica;
  const apart = [own(b), vouch(a, checkpointAt(8)), vouch(d), vouch(c)];
  expect(certificateOf(takeAll(revoking, apart).replica)).toBeNull();
  const otherState = checkpointAt(7, { stateHash: hash("5b".repeat(32)) });
  expect(certificateOf(takeAll(member, [own(b), vouch(a, otherState)]).replica)).toBeNull();
});

test.each([
  { who: "that is not on the roster", liar: d, kept: 0 },
  { who: "on the roster", liar: c, kept: 8 },
])(
  "12.7 the other members get their certificate, whatever checkpoints one $who sends",
  ({ liar, kept }) => {
    const far = Array.from({ length: 20 }, (_, at) => vouch(liar, checkpointAt(2 ** 47 + at)));
    const flooded = takeAll(member, far).replica;
    expect(flooded.certification.open).toHaveLength(kept);
    expect(certificateOf(takeAll(flooded, [own(b), vouch(a)]).replica)).toMatchObject({
      checkpoint,
    });
  },
);

test("12.7 a newer certificate replaces an older one, but not the reverse", () => {
  const older = takeAll(member, [own(b), vouch(a)]).replica;
  const newer = takeAll(older, [vouch(a, checkpointAt(9)), vouch(c, checkpointAt(9))]).replica;
  expect(certificateOf(newer)?.checkpoint.index).toBe(9);
  const late = takeAll(newer, [vouch(a, checkpointAt(8)), vouch(c, checkpointAt(8))]).replica;
  expect(certificateOf(late)?.checkpoint.index).toBe(9);
});

test("12.7 a member that lacks a certificate repeats its own signature", () => {
  const alone = takeAll(member, [own(b)]).replica;
  expect(messagesOf(step(alone, tick(999)).effects, "checkpoint-signature")).toEqual([]);
  const again = step(alone, tick(1_000));
  const said = {
    kind: "checkpoint-signature",
    wanting: true,
    checkpoint,
    signature: signatureOf(b),
  };
  expect(messagesOf(again.effects, "checkpoint-signature", a)).toEqual([said]);
  expect(messagesOf(again.effects, "checkpoint-signature", c)).toEqual([said]);

  const certified = step(again.replica, vouch(c)).replica;
  expect(messagesOf(step(certified, tick(5_000)).effects, "checkpoint-signature")).toEqual([]);
});

test("12.7 a member that has a certificate replies with its own signature", () => {
  const certified = takeAll(member, [own(b), vouch(a)]).replica;
  const asked = step(certified, vouch(c, checkpoint, true));
  expect(messagesOf(asked.effects, "checkpoint-signature", c)).toEqual([
    { kind: "checkpoint-signature", wanting: false, checkpoint, signature: signatureOf(b) },
  ]);
  expect(messagesOf(step(certified, vouch(c)).effects, "checkpoint-signature")).toEqual([]);
});

test("12.7 a boot that becomes reachable is sent the newest signature", () => {
  const alone = takeAll(member, [own(b)]).replica;
  expect(messagesOf(takeAll(alone, connect(d)).effects, "checkpoint-signature", d)).toHaveLength(1);
});

/** An active leader that has a certificate for index 7, and writes an anchor to the chain every `anchorEveryMs`. */
function certified(anchorEveryMs: number | null): Cluster {
  const cluster = serving([a, b, c], { anchorEveryMs });
  cluster.take(a, own(a), vouch(b));
  cluster.take(b, own(b), vouch(a));
  return cluster;
}
const anchors = (cluster: Cluster, by: Boot) =>
  ofKind(cluster.effects(by), "anchor").map((anchor) => anchor.checkpoint.index);

test("12.9 the leader anchors its newest certificate on the chain at intervals", () => {
  const cluster = certified(2_000);
  cluster.pass(1_900);
  expect(anchors(cluster, a)).toEqual([]);
  cluster.pass(100);
  expect(ofKind(cluster.effects(a), "anchor")).toEqual([
    { kind: "anchor", mandate: 1, ...cluster.replica(a).certification.certificate },
  ]);
  cluster.take(a, own(a, checkpointAt(9)), vouch(b, checkpointAt(9)));
  cluster.pass(1_900);
  expect(anchors(cluster, a)).toEqual([7]);
  cluster.pass(100);
  expect(anchors(cluster, a)).toEqual([7, 9]);
  expect(anchors(cluster, b)).toEqual([]);
});

test("12.9 by default nothing is anchored", () => {
  const cluster = certified(null);
  cluster.pass(20_000);
  expect(anchors(cluster, a)).toEqual([]);
});

test.each([
  { why: "is there already", change: { anchor: { ...checkpoint } } },
  { why: "is of an earlier beginning", change: coldAfter(view, view.roster, 1) },
])("12.9 a certificate that $why is not anchored", ({ change }) => {
  const cluster = certified(2_000);
  cluster.show({ ...view, ...change }, a);
  cluster.pass(10_000);
  expect(anchors(cluster, a)).toEqual([]);
});

const forked = checkpointAt(7, { logRoot: hash("1b".repeat(32)) });
const reports = (self: Boot, culprit: Boot, of: Checkpoint) => {
  const others = [a, b, c].filter((one) => one !== self);
  const judge = registered(self, view, others);
  const { effects } = takeAll(judge, [vouch(culprit), vouch(culprit, of)]);
  return ofKind(effects, "report-equivocation");
};

test("12.10 the leader reports a member that signed two roots for one index", () => {
  const signature = signatureOf(c);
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

test("12.10 the first other member reports the leader if it signed two roots", () => {
  expect(reports(b, a, forked)).toHaveLength(1);
  expect(reports(c, a, forked)).toEqual([]);
});

test.each([
  { differ: "in index", other: { ...forked, index: 8 } },
  { differ: "in their beginning", other: { ...forked, beginning: noHash } },
  { differ: "in the state alone", other: checkpointAt(7, { stateHash: hash("5b".repeat(32)) }) },
])("12.10 checkpoints that differ $differ are not evidence of equivocation", ({ other }) => {
  expect(reports(a, c, other)).toEqual([]);
});

test("12.10 two roots signed by different members are not evidence of equivocation", () => {
  const judge = registered(a, view, [b, c]);
  const { effects } = takeAll(judge, [vouch(c), vouch(b, forked)]);
  expect(ofKind(effects, "report-equivocation")).toEqual([]);
});
