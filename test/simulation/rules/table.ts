/** Reads and writes findings.tsv, which gives for each rule the run that breaks an invariant without it. */
import { readFileSync, writeFileSync } from "node:fs";
import type { Finding } from "./attempt.ts";
import type { Rule, Run } from "./rule.ts";

const file = new URL("findings.tsv", import.meta.url);
const heads = ["rule", "section", "caught by", "invariant violated"];

/** @param findings the findings of the rules, in the same order. @returns the rows, with their heads */
export function writeFindings(rules: readonly Rule[], findings: readonly Finding[]): string[][] {
  const rows = rules.map(({ name, section }, at) => {
    const { caughtBy, invariant } = findings[at] ?? { caughtBy: "nothing", invariant: "none" };
    const by = typeof caughtBy === "number" ? `seed ${caughtBy}` : `"${caughtBy}"`;
    return [name, section, by, invariant];
  });
  writeFileSync(file, [heads, ...rows].map((row) => `${row.join("\t")}\n`).join(""));
  return [heads, ...rows];
}

/** The runs by the names of their rules, in the table's order. */
export function readRuns(): ReadonlyMap<string, Run> {
  const [, ...lines] = readFileSync(file, "utf8").trim().split(/\r?\n/);
  return new Map(
    lines.map((line) => {
      const [name = "", , caughtBy = ""] = line.split("\t");
      const seed = /^seed (\d+)$/.exec(caughtBy)?.[1];
      return [name, seed === undefined ? caughtBy.replaceAll('"', "") : Number(seed)] as const;
    }),
  );
}
