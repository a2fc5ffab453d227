import { expect, test } from "vitest";
import { hash, mandate } from "../../../../node/src/consensus/state/ids.ts";
import {
  type ContractKnowledge,
  confirmStoredView,
  createViewStatement,
  findUnconfirmedBoot,
  listStatedBlocks,
  type ViewStatements,
} from "../../../../node/src/runtime/contract/witnesses.ts";
import type { ChainView, MemberRecord } from "../../../../node/src/runtime/ports.ts";
import { walletForToken } from "../../../support/chainViews.ts";
import { createEntry, createKnowledge } from "./knowledge.ts";

const known = createKnowledge();
const self = walletForToken(1);
const hoursMs = (hours: number) => hours * 3_600_000;

/** @param byToken what each member knows */
function state(byToken: Readonly<Record<number, ContractKnowledge>>, ageMs = 0): ViewStatements {
  return new Map(
    Object.entries(byToken).map(([token, knowledge]) => [
      walletForToken(Number(token)),
      createViewStatement(knowledge, ageMs * Number(token)),
    ]),
  );
}

const withView = (change: Partial<ChainView>): ContractKnowledge => ({
  ...known,
  view: { ...known.view, ...change },
});

function withThird(change: Partial<MemberRecord>): ContractKnowledge {
  const { members } = known.view;
  return withView({
    members: members.map((each, at) => (at === 2 ? { ...each, ...change } : each)),
  });
}

test("14.3 a stored view takes the greatest age that its witnesses state", () => {
  expect(confirmStoredView(self, known, state({ 2: known, 3: known }, hoursMs(1)))).toEqual({
    ...known,
    ageMs: hoursMs(3),
    admissionsAgeMs: hoursMs(3),
    graceAgeMs: hoursMs(2),
    block: known.view.block,
    timeMsMin: known.view.block.timestampMs + hoursMs(3),
  });
});

test("14.3 a clone of the node and a stranger are not witnesses of its stored view", () => {
  expect(confirmStoredView(self, known, state({ 1: known, 2: known, 9: known }))).toEqual({
    problem: "2 other members must confirm it, and 3 responded, 1 with the same view",
  });
});

test("14.3 a node keeps only the admissions that a quorum states", () => {
  const stored = { ...known, admissions: [createEntry(1), createEntry(2)] };
  const later = { ...known, admissions: [createEntry(1), createEntry(2, false)] };
  const confirmed = confirmStoredView(self, stored, state({ 2: stored, 3: later }));
  expect(confirmed).toMatchObject({ admissions: [createEntry(1)] });
});

test("14.3 a stored view is not used after the KMS roots have changed", () => {
  const { machine, admission } = createEntry(1);
  const entry = { machine, admission: { ...admission, laterKmsRoots: [walletForToken(77)] } };
  const later = { ...known, admissions: [entry] };
  expect(confirmStoredView(self, known, state({ 2: known, 3: later }))).toEqual({
    problem: "the other members have read other allow-lists",
  });
});

test("14.2 an admission's hash covers nested fields, in any order", () => {
  const { machine, admission } = createEntry(1);
  function hashWith(appEpochs: { readonly oldest: number; readonly current: number }) {
    const extended = { ...admission, appEpochs };
    const knowledge = { ...known, admissions: [{ machine, admission: extended }] };
    return createViewStatement(knowledge, 0).admissionHashes;
  }
  expect(hashWith({ oldest: 0, current: 1 })).toEqual(hashWith({ current: 1, oldest: 0 }));
  expect(hashWith({ oldest: 0, current: 1 })).not.toEqual(hashWith({ oldest: 1, current: 1 }));
});

test.each<[string, ContractKnowledge]>([
  ["a revoked member", withThird({ revoked: true })],
  ["another instance", withThird({ instanceId: "cd" })],
  ["other members", createKnowledge([1, 2, 4])],
  ["a pending node", withView({ pending: createKnowledge([4]).view.members })],
  ["another owner", withView({ owner: "0x1" })],
  ["a workload", withView({ workloads: [{ user: "a/b", role: "root" }] })],
  ["another beginning", withView({ view: { ...known.view.view, beginnings: [hash("be")] } })],
])("14.2 a member that has read %s is not a witness", (_, later) => {
  expect(confirmStoredView(self, known, state({ 2: later, 3: known }))).toHaveProperty("problem");
});

test.each<[string, ContractKnowledge]>([
  ["a later mandate", withView({ view: { ...known.view.view, mandate: mandate(9) } })],
  ["a later block", withView({ block: { ...known.view.block, number: 999n } })],
  ["another address", withThird({ endpoint: "http://elsewhere" })],
])("14.2 a member that has read %s is a witness", (_, later) => {
  expect(confirmStoredView(self, known, state({ 2: later, 3: known }))).toMatchObject(known);
});

test("14.2 a revoked member is not a witness, even of a view that shows it as revoked", () => {
  const stored = withThird({ revoked: true });
  expect(confirmStoredView(self, stored, state({ 2: stored, 3: stored }))).toHaveProperty(
    "problem",
  );
});

test("14.4 a new boot needs its member's statement, and a quorum of witnesses without that member", () => {
  const boot = { member: walletForToken(3), entry: createEntry(1) };
  const check = (statements: ViewStatements) => findUnconfirmedBoot(known.view, boot, statements);
  expect(check(state({ 1: known, 2: known, 3: known }))).toBeNull();
  expect(check(state({ 1: known, 3: known }))).toEqual({
    problem: "2 other members must confirm its admission, and 1 did",
  });
  expect(check(state({ 1: known, 2: known, 3: createKnowledge([1, 3, 4]) }))).toEqual({
    problem: "its member does not confirm this node's view of the contract",
  });
});

test("14.5 a proof names the blocks of members, newest first, and none of a revoked or pending node", () => {
  const at = (number: bigint) => withView({ block: { ...known.view.block, number } });
  const statements = state({ 1: known, 2: at(200n), 3: at(300n), 4: at(400n) });
  const list = ({ view }: ContractKnowledge) =>
    listStatedBlocks(view, statements).map(({ number }) => number);
  expect(list(withView({ pending: createKnowledge([4]).view.members }))).toEqual([
    300n,
    200n,
    100n,
  ]);
  expect(list(withThird({ revoked: true }))).toEqual([200n, 100n]);
});

test("14.3 a node inherits an age together with its block, although it has stored a later one", () => {
  const { block } = known.view;
  const later = withView({ block: { ...block, timestampMs: block.timestampMs + hoursMs(1) } });
  const confirmed = confirmStoredView(self, later, state({ 2: later, 3: known }, hoursMs(1)));
  expect(confirmed).toMatchObject({ view: later.view, block, ageMs: hoursMs(3) });
});

function confirmWith(change: object) {
  const [self = expect.unreachable(), ...others] = known.view.members.map(({ id }) => id);
  const statement = { ...createViewStatement(known, 5), ...change };
  return confirmStoredView(self, known, new Map(others.map((id) => [id, statement])));
}

test("14.3 a restart makes no admission younger, even if the witnesses have read the view since", () => {
  const timeMsMin = known.view.block.timestampMs + 5;
  expect(confirmWith({ admissionsAgeMs: 9_000 })).toMatchObject({
    ageMs: 5,
    admissionsAgeMs: 9_000,
    timeMsMin,
  });
});

test("14.3 witnesses without admissions are not said to have other allow-lists", () => {
  expect(confirmWith({ admissionHashes: [] })).toEqual({
    problem: "2 other members must know the allow-lists, and 0 could read them",
  });
});
