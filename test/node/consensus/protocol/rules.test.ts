/** Every numbered rule of protocol.md has a test named after it, and no test names an unknown rule. */
import { globSync, readFileSync } from "node:fs";
import { expect, test } from "vitest";

const document = readFileSync("node/src/consensus/protocol.md", "utf8");
const rules = [...document.matchAll(/^- \*\*(\d+\.\d+)\*\*/gm)].map(([, rule]) => rule ?? "");

/** The rule numbers that begin a first argument, as in the names given to `test` and `test.each`. */
function findCitedRules(file: string): readonly string[] {
  const names = readFileSync(file, "utf8").matchAll(/\(\s*["'`](\d+\.\d+) /g);
  return [...names].map(([, rule]) => rule ?? "");
}

const own = globSync("test/node/consensus/**/*.test.ts");
const elsewhere = globSync(["test/node/**/*.test.ts", "test/cluster/**/*.test.ts"]);

test("the traces in protocol.md match the recorded transcripts", () => {
  const documented = [...document.matchAll(/```text\n(.*?)```/gs)].map(([, lines]) => lines);
  const recorded = ["normal-write", "failover"].map((name) =>
    readFileSync(`test/node/consensus/${name}.txt`, "utf8"),
  );
  expect(documented).toEqual(recorded);
});

test("the rules in protocol.md have unique numbers", () => {
  expect(rules.length).toBeGreaterThan(0);
  expect(new Set(rules).size).toBe(rules.length);
});

test("every rule in protocol.md has a test whose title begins with the rule's number", () => {
  const cited = new Set([...own, ...elsewhere].flatMap(findCitedRules));
  expect(rules.filter((rule) => !cited.has(rule))).toEqual([]);
});

test("no consensus test cites a rule that protocol.md does not have", () => {
  const unknown = own.flatMap((file) =>
    findCitedRules(file)
      .filter((rule) => !rules.includes(rule))
      .map((rule) => `${file}: ${rule}`),
  );
  expect(unknown).toEqual([]);
});
