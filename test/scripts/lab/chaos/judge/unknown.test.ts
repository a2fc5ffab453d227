/** If something could not be observed, for example on a busy machine, this is neither a violation nor a success. */
import { expect, test } from "vitest";
import type { Evidence } from "../../../../../scripts/lab/chaos/judge/evidence.ts";
import { judge } from "../../../../../scripts/lab/chaos/judge/judge.ts";
import {
  decideVerdict,
  describeJudgement,
} from "../../../../../scripts/lab/chaos/report/summary.ts";
import { faultRecord, increment, read, validEvidence } from "./history.ts";

const timeout = { unseen: "client.timeout" };

/** @returns what remains unknown about a run without violations */
function listUnknowns(overrides: Partial<Evidence>): readonly string[] {
  const { findings, unknown } = judge({ ...validEvidence, ...overrides });
  expect(findings).toEqual([]);
  return unknown.map(({ check, text }) => `${check}: ${text}`);
}

test("an unreachable node is reported as unknown, with the reason", () => {
  const [first, ...others] = validEvidence.finals;
  if (first === undefined) throw new Error("there are three");
  expect(listUnknowns({ finals: [{ node: "node1", ...timeout }, ...others] })).toEqual([
    "states equal: node1 did not report its state (client.timeout)",
  ]);
  expect(listUnknowns({ finals: [{ ...first, checkpoint: null }, ...others] })).toEqual([
    "states equal: node1: checkpoint none; node2: 4 log 0x11 state 0x22: these cannot be compared",
  ]);
});

test("a lagging node's state is unknown if the cluster has no leader", () => {
  const finals = validEvidence.finals.map((final, at) =>
    at === 2 ? { ...final, appliedIndex: 5 } : final,
  );
  const { findings, unknown } = judge({ ...validEvidence, finals, stuck: "after kill: no leader" });
  expect(findings.map(({ check }) => check)).toEqual(["well again after each fault"]);
  expect(unknown).toContainEqual({
    check: "states equal",
    text: "node3 ends at index 5, the others at 6",
  });
});

test("an acknowledged write is reported as unknown if it may be in a part of the log that was not read", () => {
  const operations = [
    ...validEvidence.operations,
    increment(9, [96, 120], { value: 44, index: 7 }),
  ];
  const why = "the log of node 3 could not be read to its end (client.timeout)";
  expect(listUnknowns({ operations, unread: [{ node: 2, ...timeout }] })).toEqual([
    `no acknowledged write lost: 1 of the acknowledged writes could not be checked, at entry 7 or later: ${why}`,
    `each write at most once: entries from 7 on could not be checked: ${why}`,
    `logs equal: ${why}`,
  ]);
  expect(judge({ ...validEvidence, operations }).findings).toHaveLength(1);
});

test("entries after a gap in the log are reported as unchecked", () => {
  const entries = validEvidence.entries.filter(({ index }) => index !== 6);
  const gap = entries.filter(({ index }) => index !== 5);
  const unknowns = listUnknowns({
    entries: [...gap, { ...validEvidence.entries[5], index: 6 } as (typeof entries)[number]],
    operations: validEvidence.operations.filter(({ id }) => id !== 30),
  });
  expect(unknowns).toEqual([
    "each write at most once: entries from 5 on could not be checked: no node returned entry 5",
    "reads show a state there was: 2 of the reads could not be checked, at entry 5 or later: no node returned entry 5",
    "logs equal: no node returned entry 5",
  ]);
});

test("revisions that the watches did not receive are unknown, not violations", () => {
  const guard = { key: "k", modRevision: 0 };
  const answered = {
    input: { id: "late", guard, puts: [], deletes: [] },
    output: { revision: 9, succeeded: true, held: [] },
    invoked: 1,
    returned: 2,
  };
  const lease = { name: "lease 1", keys: ["a"], keptUntil: 5 };
  const store = { ...validEvidence.store, operations: [answered], leases: [lease] };
  expect(judge({ ...validEvidence, store }).findings).toHaveLength(2);
  const watchGap = "the watch of node2 received events up to revision 0 of 9";
  expect(listUnknowns({ store: { ...store, watchGap } })).toEqual([
    `transactions linearizable: 1 of the transactions could not be checked, because no watch reported revisions after 0: ${watchGap}`,
    `watches tell each revision once: ${watchGap}`,
    `leases keep their time, and end at once: no watch reported the expiry of 1 of the leases: ${watchGap}`,
  ]);
});

test("delays on an overloaded machine are reported as inconclusive, not as violations", () => {
  const fault = faultRecord({ startedNs: 10e9, healNs: 20e9, healedNs: 20e9, writesGoOn: true });
  const run = { strikes: [fault], stuck: "after kill: node1 does not answer" };
  const spans = (share: number) =>
    [0, 1, 2].map((at) => {
      return { fromNs: at * 10e9, toNs: (at + 1) * 10e9, waitedNs: share * 10e9 };
    });
  expect(judge({ ...validEvidence, ...run, processor: spans(0.3) }).findings).toHaveLength(2);
  const why =
    "inconclusive, because the machine was overloaded: chaos itself spent 80 % of that time waiting for a CPU";
  expect(listUnknowns({ ...run, processor: spans(0.8) })).toEqual([
    "each write at most once: entries from 7 on could not be checked: the cluster was unhealthy at the end",
    `writes go on where promised: fault 1, kill: no write for 10.0 s; ${why}`,
    `well again after each fault: after kill: node1 does not answer; ${why}`,
  ]);
});

test("recovery is unknown after a fault that could not be healed", () => {
  const strikes = [faultRecord({ name: "chain-stop", unhealed: "anvil did not start" })];
  expect(listUnknowns({ strikes, stuck: "after chain-stop: anvil did not start" })).toContain(
    "well again after each fault: chain-stop could not be healed: anvil did not start",
  );
});

test("the mandate check is unknown if the chain is unreachable", () => {
  expect(listUnknowns({ mandates: timeout })).toEqual([
    "mandates in order on-chain: the chain could not be queried (client.timeout)",
  ]);
});

test("a check is printed under its title, and keeps its name for the JSON output", () => {
  const judgement = judge(validEvidence);
  expect(judgement.checks.map(({ check }) => check)).toContain("well again after each fault");
  expect(describeJudgement(judgement).join("\n")).toContain("cluster recovers after each fault");
});

test("an unknown result is reported as neither passed nor failed", () => {
  const judgement = judge({ ...validEvidence, mandates: timeout });
  expect(decideVerdict(judgement)).toBe("unknown");
  const lines = describeJudgement(judgement);
  expect(lines.filter((line) => line.startsWith("  NOT KNOWN"))).toHaveLength(1);
  expect(lines.join("\n")).not.toMatch(/VIOLATED|FAILED|PASSED/);
  expect(decideVerdict(judge(validEvidence))).toBe("passed");
  const wrong = read(2_000, [95, 99], { kind: "local-read", value: 1, index: 3 });
  const both = judge({
    ...validEvidence,
    mandates: timeout,
    operations: [...validEvidence.operations, wrong],
  });
  expect(decideVerdict(both)).toBe("failed");
  expect(describeJudgement(both).join("\n")).toMatch(/VIOLATED.*FAILED:.*Not everything/s);
});
