import { readFileSync } from "node:fs";
import { describe, expect, test } from "vitest";
import { profiles } from "./profiles.ts";
import { createAttempt } from "./rules/attempts.ts";
import { findSeed, type Rule, without } from "./rules/rule.ts";
import { rules } from "./rules/rules.ts";
import { ruleSchedules } from "./rules/schedules.ts";
import { readRuns } from "./rules/table.ts";
import { play } from "./schedules/schedules.ts";
import { simulate } from "./simulate.ts";

const runs = readRuns();

describe.concurrent("an invariant breaks without this rule, as findings.tsv records", () => {
  const attempt = createAttempt();
  test.each(rules)("an invariant breaks without the rule $section $name", async ({ name }) => {
    const known = runs.get(name) ?? null;
    const finding = await attempt({ without: name, known, isSearch: false });
    const advice = `${known} breaks nothing: "npx dstack-cluster sim --rules" looks for another run`;
    expect(finding, advice).not.toBeNull();
  });
});

describe.concurrent("the core's own assertions stop a replica before it does harm", () => {
  const attempt = createAttempt();
  test.each([
    ["a promise refuses lower terms", "promiseRises"],
    ["a promise names the leader's boot", "keepsPromise"],
    ["promises come from a quorum", "promiseQuorum"],
    ["followers match by hash", "followsLeader"],
    ["entries are durable before the ack leaves", "durableFirst"],
    ["the leader's own count waits for its disk", "commitQuorum"],
    ["stale boots are not counted as acks", "commitQuorum"],
    ["an installed snapshot keeps the entries that continue it", "cutOnConflict"],
    ["reads confirm leadership", "readQuorum"],
    ["the rejoin quorum leaves the member out", "rejoined"],
  ])("without the rule '%s', the assertion %s fails", async (name, invariant) => {
    const known = runs.get(name) ?? null;
    const finding = await attempt({ without: name, known, isSearch: false, keepsAssertions: true });
    expect(finding?.invariant).toBe(`the assertion ${invariant} holds`);
  });
});

test("the same seeds break no invariant with all rules in place", () => {
  for (const { profile, seed } of [...new Set(runs.values())].flatMap((run) => findSeed(run) ?? []))
    expect(simulate(profiles[profile](seed)).violation, `${profile} seed ${seed}`).toBeNull();
});

test.each(Object.entries(ruleSchedules))(
  "no invariant breaks with all rules in place: %s",
  (_name, schedule) => {
    expect(play(schedule).violation).toBeNull();
  },
);

test("findings.tsv lists the protocol rules, in their order", () => {
  expect([...runs.keys()]).toEqual(rules.map(({ name }) => name));
});

describe("a rule's edit must match the source", () => {
  test.each(rules)("the source edit that removes a rule matches the source: $name", (each) => {
    for (const { file } of each.edits) {
      const folder = file.startsWith("contract/") ? "test/simulation" : "node/src/consensus";
      const source = readFileSync(`${folder}/${file}`, "utf8");
      expect(without(each, file, source)).not.toBe(source);
    }
  });

  const edits = [{ file: "a.ts", find: "x > 0", replace: "true" }];
  const rule: Rule = { name: "x grows", section: "1", edits, threatens: "safety" };

  test("a source edit that matches exactly once is applied", () => {
    expect(without(rule, "a.ts", "if (x > 0) y();")).toBe("if (true) y();");
    expect(without(rule, "b.ts", "z();")).toBe("z();");
  });

  test.each(["if (x >= 0) y();", "x > 0 && x > 0"])(
    "a source edit that does not match exactly once is refused: %s",
    (source) => {
      expect(() => without(rule, "a.ts", source)).toThrow(/x grows.*a\.ts.*x > 0/);
    },
  );
});
