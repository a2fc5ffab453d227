import { expect, test } from "vitest";
import type { Evidence } from "../../../../../scripts/lab/chaos/judge/evidence.ts";
import { judge } from "../../../../../scripts/lab/chaos/judge/judge.ts";
import {
  entry,
  faultRecord,
  increment,
  read,
  validEvidence,
  withEntry,
  withOperation,
} from "./history.ts";

const listFindings = (evidence: Evidence) =>
  judge(evidence).findings.map(({ check, text }) => `${check}: ${text}`);

test("a linearizable run passes every check", () => {
  const { checks, findings, unknown } = judge(validEvidence);
  expect([...findings, ...unknown]).toEqual([]);
  expect(checks).toHaveLength(19);
});

test("an acknowledged write that is in no log is reported as lost", () => {
  const evidence = { ...validEvidence, operations: [increment(9, [0, 5], { value: 9, index: 3 })] };
  expect(listFindings(evidence)).toContain(
    "no acknowledged write lost: write 9 (by 9, acknowledged at 3) is in no log",
  );
});

test("an acknowledged write at another log index counts as lost", () => {
  expect(listFindings(withOperation(3, { index: 5 }))).toEqual([
    "no acknowledged write lost: write 3 (by 3) was acknowledged at 5 with 5, but the log has it at 4 with 5",
  ]);
});

test("a read that misses an earlier acknowledged write is reported as stale", () => {
  expect(listFindings(withOperation(1_001, { value: 0, index: 2 }))).toEqual([
    "linearizable: the counter went backwards: operation 2 (increment to 2) ended before operation 1001 (read to 0) began",
  ]);
});

test("a read of a value that never existed is a violation, even if it is local", () => {
  expect(listFindings(withOperation(1_003, { value: 4 }))).toEqual([
    "reads show a state there was: local-read 1003 at node 3 returned 4 at index 5, expected 5",
  ]);
});

test("a local read may be stale", () => {
  expect(listFindings(withOperation(1_003, { value: 2, index: 3 }))).toEqual([]);
});

test("an increment that was applied twice is a violation", () => {
  expect(listFindings(withEntry(5, { count: 8 }))).toContain(
    "each write at most once: entry 5 adds 3 again: it was added at 4",
  );
});

test("two increments from the same value are reported as a lost update", () => {
  const twice = increment(4, [30, 35], { value: 6, index: 7 });
  const evidence = { ...validEvidence, operations: [...validEvidence.operations, twice] };
  expect(listFindings(evidence)).toContain(
    "linearizable: two increments overlap: operation 3 (increment to 5) ended before operation 4 (increment to 6) began",
  );
});

test("a write that was definitely rejected must not be applied", () => {
  expect(listFindings(withOperation(30, { outcome: "failed", error: "leader.unknown" }))).toEqual([
    "each write at most once: write 30 was reported as definitely failed (leader.unknown), but is in the log at 6",
  ]);
});

test("an entry that no client requested is a violation", () => {
  const operations = validEvidence.operations.filter(({ id }) => id !== 30);
  expect(listFindings({ ...validEvidence, operations })).toContain(
    "each write at most once: entry 6 adds 30, which no client requested",
  );
});

test("a repeated request gets the first response and is not applied again", () => {
  const again = increment(2, [94, 98], { id: 77, kind: "repeat", value: 2, index: 3 });
  expect(
    listFindings({ ...validEvidence, operations: [...validEvidence.operations, again] }),
  ).toEqual([]);
  const appliedAgain = { ...again, value: 37, index: 7 };
  expect(
    listFindings({ ...validEvidence, operations: [...validEvidence.operations, appliedAgain] }),
  ).toEqual([
    "no acknowledged write lost: write 77 (by 2) was acknowledged at 7 with 37, but the log has it at 3 with 2",
  ]);
});

test("nodes whose logs differ are reported by name", () => {
  const conflicts = [{ index: 4, nodes: [0, 2], what: "hash aa and bb" }] as const;
  expect(listFindings({ ...validEvidence, conflicts })).toEqual([
    "logs equal: nodes 1 and 3 differ at 4: hash aa and bb",
  ]);
});

test("a term that decreases along the log is a violation", () => {
  expect(listFindings(withEntry(3, { term: 2 }))).toEqual([
    "logs equal: the term decreases from 2 to 1 at 4",
  ]);
});

test("a node that ends with a different state or checkpoint, or lags behind, is reported by name", () => {
  const [first, second, third] = validEvidence.finals;
  if (first === undefined || second === undefined || third === undefined) throw new Error("three");
  const judgeFinalStates = (...finals: typeof validEvidence.finals) =>
    listFindings({ ...validEvidence, finals });
  expect(judgeFinalStates(first, { ...second, value: 34 }, third)).toEqual([
    "states equal: node2 ends with the counter at 34, expected 35",
  ]);
  expect(judgeFinalStates(first, second, { ...third, appliedIndex: 5 })).toEqual([
    "states equal: node3 ends at index 5, the others at 6",
  ]);
  const other = { index: 4, logRoot: "0x11", stateHash: "0x33" };
  expect(judgeFinalStates(first, second, { ...third, checkpoint: other })).toEqual([
    "states equal: node3: checkpoint 4 log 0x11 state 0x33; node1: 4 log 0x11 state 0x22",
  ]);
});

test("two leaders in one term are a violation, even if they are two boots of one node", () => {
  const elections = [...validEvidence.elections, { node: "node3", boot: "19", term: 2 }];
  expect(listFindings({ ...validEvidence, elections })).toEqual([
    "one leader a term: term 2: node2 (18) and node3 (19)",
  ]);
  const boots = [...validEvidence.elections, { node: "node2", boot: "20", term: 2 }];
  expect(listFindings({ ...validEvidence, elections: boots })).toEqual([
    "one leader a term: term 2: node2 (18) and node2 (20)",
  ]);
});

test("a mandate that the chain skips or repeats is a violation", () => {
  expect(listFindings({ ...validEvidence, mandates: [1, 3] })).toEqual([
    "mandates in order on-chain: expected mandate 2, found 3",
  ]);
});

test("a node that exits because of a broken invariant is a violation, and a node that exits because it was replaced is not", () => {
  const endings = [
    ...validEvidence.endings,
    { node: "node1", exitCode: 70, why: "two logs differ" },
  ];
  expect(listFindings({ ...validEvidence, endings })).toEqual([
    "no node gave up: node1 exited with code 70: two logs differ",
  ]);
});

test("a write outage during a fault that must be invisible to clients is a violation", () => {
  const during = faultRecord({ startedNs: 0, healNs: 20e9, healedNs: 20e9, affected: [1] });
  const quiet = {
    ...validEvidence,
    strikes: [{ ...during, name: "chain-stop", writesGoOn: true }],
  };
  expect(listFindings(quiet)).toEqual([
    "writes go on where promised: fault 1, chain-stop: no write for 20.0 s",
  ]);
  expect(listFindings({ ...validEvidence, strikes: [during] })).toEqual([]);
});

test("a write outage that starts during a fault that must be invisible to clients, and outlasts the fault, is a violation", () => {
  const during = faultRecord({ startedNs: 45e6, healNs: 2e9, healedNs: 2e9, writesGoOn: true });
  const late = increment(40, [100, 9_000], { value: 75, index: 7 });
  const operations = [...validEvidence.operations, late];
  const entries = [...validEvidence.entries, entry(7, { count: 75 })];
  expect(listFindings({ ...validEvidence, operations, entries, strikes: [during] })).toContain(
    "writes go on where promised: fault 1, kill: no write for 9.0 s",
  );
});

test("a cluster that does not recover is a violation", () => {
  expect(listFindings({ ...validEvidence, stuck: "after kill: node1: recovering" })).toEqual([
    "well again after each fault: after kill: node1: recovering",
  ]);
});

test("only the first findings of a check are listed, and the rest are counted", () => {
  const reads = Array.from({ length: 9 }, (_, at) =>
    read(2_000 + at, [95, 99], { kind: "local-read", value: 1, index: 3 }),
  );
  const found = listFindings({
    ...validEvidence,
    operations: [...validEvidence.operations, ...reads],
  });
  expect(found).toHaveLength(6);
  expect(found.at(-1)).toBe("reads show a state there was: and 4 more");
});

test("a read at an old revision may be refused, but must not lack keys", () => {
  const read = { node: "node2", revision: 40, keyCount: 2_048 };
  const longReads = [
    { ...read, counts: [2_048, 2_048] },
    { ...read, error: "11" },
    { ...read, counts: [2_048, 1_920] },
  ];
  expect(judge({ ...validEvidence, longReads }).findings).toEqual([
    {
      check: "reads at old revisions have all keys",
      text: "node2 returned 1920 of the 2048 keys at revision 40",
    },
  ]);
});

test("a value that a fault has found lost is a violation", () => {
  const strikes = [faultRecord({ name: "last-copies", losses: ["node2 has lost a value"] })];
  expect(listFindings({ ...validEvidence, strikes })).toEqual([
    "no value with an intact copy is lost: node2 has lost a value",
  ]);
});
