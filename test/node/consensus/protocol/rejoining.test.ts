/** protocol.md, section 7. */
import { expect, test } from "vitest";
import { term } from "../../../../node/src/consensus/state/ids.ts";
import { step } from "../../../../node/src/consensus/step.ts";
import { a, a2, b, b2, b3, c, c2, d } from "../boots.ts";
import {
  command,
  findEffects,
  findMessages,
  lastPosition,
  makeAppend,
  makeEntries,
  makePrepare,
  makeRoster,
  makeView,
  propose,
  receive,
  registered,
  restarted,
  stepAll,
  termStart,
  tick,
} from "../support.ts";
import { createServingCluster } from "./cluster.ts";

const roster = makeRoster([a, b, c]);
const view = makeView(roster, 4, a);
const entries = makeEntries([
  [4, termStart(roster)],
  [4, command(1)],
]);
const createRejoin = (one: typeof b2) => ({ kind: "rejoin", ...one }) as const;
const request = { kind: "rejoin-request", term: term(1) } as const;

test("3.9 a recovering boot accepts entries", () => {
  const blank = restarted(b2, {}, view, [a]);
  const { replica, effects } = step(blank, receive(a, makeAppend(view, { entries })));
  expect(replica).toMatchObject({ status: "recovering", log: { last: lastPosition(entries) } });
  expect(findMessages(effects, "ack", a)).toMatchObject([{ status: "recovering", matchIndex: 2 }]);
});

test("3.9 a recovering boot accepts entries from any leader that the promised term on its disk allows", () => {
  const promised = { term: term(5), leaderBootKey: a.bootKey };
  for (const [inTerm, leader, isAccepted] of [
    [4, a, false],
    [5, a, true],
    [5, a2, false],
    [6, a2, true],
  ] as const) {
    const bound = restarted(b2, { promised }, view, [a, a2]);
    const append = makeAppend(view, { term: term(inTerm), entries });
    const { log } = step(bound, receive(leader, append)).replica;
    expect(log.last.index, `${inTerm}`).toBe(isAccepted ? 2 : 0);
  }
});

test("3.8 a recovering boot makes no promise (Raft's vote)", () => {
  const blank = restarted(b2, { entries }, view, [a]);
  const { replica, effects } = step(blank, receive(a, makePrepare(view)));
  expect(findMessages(effects, "promise")).toEqual([]);
  expect(findMessages(effects, "refusal", a)).toMatchObject([{ reason: "recovering" }]);
  expect(replica.promised).toBeNull();
});

test("3.8 a recovering boot does not count towards a quorum", () => {
  const cluster = createServingCluster([a, b, c]);
  const disk = cluster.crash(b);
  cluster.cut(c);
  cluster.start(b2, disk);
  cluster.take(a, propose(1));
  cluster.pass(300);
  const { log, commitIndex } = cluster.replica(a);
  expect(cluster.replica(b2).log.last).toEqual(log.last);
  expect(commitIndex).toBe(1);
});

test("7.3 a recovering boot repeats its rejoin request to the active leader until its key is in the log", () => {
  const blank = restarted(b2, {}, view, [a]);
  const append = receive(a, makeAppend(view));
  const requested = step(blank, append);
  expect(findMessages(requested.effects, "rejoin-request", a)).toEqual([
    { kind: "rejoin-request", term: 4 },
  ]);
  const soon = stepAll(requested.replica, [tick(199), append]);
  expect(findMessages(soon.effects, "rejoin-request")).toEqual([]);
  const again = stepAll(soon.replica, [tick(200), append]);
  expect(findMessages(again.effects, "rejoin-request", a)).toHaveLength(1);

  const logged = [...entries, ...makeEntries([[4, createRejoin(b2)]], lastPosition(entries))];
  const withRejoin = stepAll(again.replica, [
    tick(500),
    receive(a, makeAppend(view, { entries: logged })),
  ]);
  const later = stepAll(withRejoin.replica, [tick(900), append]);
  expect(findMessages(later.effects, "rejoin-request")).toEqual([]);
});

test("7.3 a leader that is not active gets no rejoin request", () => {
  const blank = restarted(b2, {}, view, [a]);
  const { effects } = step(blank, receive(a, makeAppend(view, { active: false })));
  expect(findMessages(effects, "rejoin-request")).toEqual([]);
});

test("7.3 the leader's rejoin entry contains the boot key of the connection that the request came on", () => {
  const cluster = createServingCluster([a, b, c]);
  cluster.take(a, receive(b2, request));
  expect(cluster.replica(a).log.sharedEntries.at(-1)?.body).toEqual(createRejoin(b2));
});

test("7.3 a leader that restarted appends a rejoin entry for its own boot key once it is active", () => {
  const cluster = createServingCluster([a, b, c]);
  cluster.start(a2, cluster.crash(a));
  cluster.show(makeView(roster, 2, a));
  cluster.deliver();
  const bodies = cluster.replica(a2).log.sharedEntries.map(({ body }) => body);
  expect(bodies.slice(1)).toEqual([termStart(roster), { kind: "rejoin", ...a2 }]);
  expect(cluster.replica(a2).status).toBe("normal");
});

test("7.4 the leader ignores a rejoin request for a boot key that has appeared in the log before", () => {
  const cluster = createServingCluster([a, b, c]);
  cluster.take(a, receive(b2, request));
  const { last } = cluster.replica(a).log;
  cluster.take(a, receive(b2, request), receive(b, request));
  expect(cluster.replica(a).log.last).toEqual(last);
});

test("7.4 the leader ignores rejoin requests from non-members and for another term", () => {
  const cluster = createServingCluster([a, b, c]);
  cluster.take(a, receive(d, request), receive(b2, { ...request, term: term(2) }));
  expect(cluster.replica(a).log.last.index).toBe(1);
});

test("7.5 a rejoin entry is committed by a quorum that excludes the rejoining boot", () => {
  const cluster = createServingCluster([a, b, c]);
  const disk = cluster.crash(c);
  cluster.cut(b);
  cluster.start(c2, disk);
  cluster.pass(500);
  expect(cluster.replica(c2).membership.named.has(c2.bootKey)).toBe(true);
  expect(cluster.replica(a).commitIndex).toBe(1);
  expect(cluster.replica(c2).status).toBe("recovering");
  cluster.mend(b);
  cluster.pass(200);
  expect(cluster.replica(a).commitIndex).toBe(2);
  expect(cluster.replica(c2).status).toBe("normal");
});

test("7.5 a rejoining boot reports normal status only after the leader has sent the commit index", () => {
  const logged = [...entries, ...makeEntries([[4, createRejoin(b2)]], lastPosition(entries))];
  const append = makeAppend(view, { entries: logged, commitIndex: 2 });
  const holding = step(restarted(b2, {}, view, [a]), receive(a, append));
  expect(findMessages(holding.effects, "ack")).toMatchObject([
    { status: "recovering", matchIndex: 3 },
  ]);
  const previous = lastPosition(logged);
  const updated = step(holding.replica, receive(a, makeAppend(view, { previous, commitIndex: 3 })));
  expect(updated.replica.status).toBe("normal");
  expect(findMessages(updated.effects, "ack")).toMatchObject([{ status: "normal" }]);
});

test("7.5 a boot stays recovering until it has its rejoin entry, however high the commit index is", () => {
  const early = makeAppend(view, { entries, commitIndex: 9 });
  expect(step(restarted(b2, {}, view, [a]), receive(a, early)).replica.status).toBe("recovering");
});

test("7.5 a boot stays recovering if a later rejoin entry has replaced its own rejoin entry", () => {
  const both = makeEntries(
    [
      [4, createRejoin(b2)],
      [4, createRejoin(b3)],
    ],
    lastPosition(entries),
  );
  const statusAt = (commitIndex: number) => {
    const append = makeAppend(view, { entries: [...entries, ...both], commitIndex });
    return step(restarted(b2, {}, view, [a]), receive(a, append)).replica.status;
  };
  expect([3, 4].map(statusAt)).toEqual(["recovering", "recovering"]);
});

test("7.6 a boot halts when the rejoin entry that replaces it is committed", () => {
  const cluster = createServingCluster([a, b, c]);
  cluster.cut(c);
  cluster.start(c2);
  cluster.pass(500);
  expect(cluster.replica(c2).status).toBe("normal");
  cluster.mend(c);
  cluster.pass(200);
  expect(findEffects(cluster.effects(c), "halt")).toMatchObject([{ reason: "replaced" }]);
});

test("7.6 an uncommitted rejoin entry of another boot does not halt the current boot", () => {
  const logged = [...entries, ...makeEntries([[4, createRejoin(c2)]], lastPosition(entries))];
  const haltsAt = (commitIndex: number) => {
    const append = makeAppend(view, { entries: logged, commitIndex });
    return findEffects(step(registered(c, view, [a]), receive(a, append)).effects, "halt").length;
  };
  expect([1, 2, 3].map(haltsAt)).toEqual([0, 0, 1]);
});
