import { expect, test } from "vitest";
import { formatReport } from "../../../../scripts/lab/soak/report.ts";
import { parseMetric } from "../../../../scripts/lab/soak/sampler.ts";
import { type Sample, series, seriesNames } from "../../../../scripts/lab/soak/series.ts";
import {
  analyzeSamples,
  auditWrites,
  computeWarmUpSeconds,
  hasPassed,
} from "../../../../scripts/lab/soak/verdict.ts";

const level = Object.fromEntries(seriesNames.map((name) => [name, 10])) as Record<
  keyof typeof series,
  number
>;
const createSamples = (change: (seconds: number) => Partial<Sample>): Sample[] =>
  Array.from({ length: 40 }, (_, seconds) => ({
    ...level,
    seconds,
    node: "node1",
    pid: 7,
    ...change(seconds),
  }));
const outcome = { acknowledged: 100, retries: 3, open: 2 };
const passingAudit = auditWrites({ ...outcome, open: 0 }, 5, 105);

test("a soak run passes if no series grows", () => {
  const findings = analyzeSamples(
    createSamples(() => ({})),
    10,
  );
  expect(findings.map(({ name }) => name)).toEqual(seriesNames);
  expect(findings.every(({ grows, drift }) => !grows && drift?.growth === 0)).toBe(true);
  expect(hasPassed(findings, passingAudit)).toBe(true);
});

test.each(seriesNames)("%s is reported only if its growth exceeds its limit", (name) => {
  const { growthMax } = series[name];
  const growing = (growth: number) =>
    analyzeSamples(
      createSamples((seconds) => ({ [name]: (growth * seconds) / 39 })),
      0,
    );
  const beyond = growing(1.1 * growthMax);
  expect(beyond.filter(({ grows }) => grows).map((finding) => finding.name)).toEqual([name]);
  expect(hasPassed(beyond, passingAudit)).toBe(false);
  expect(hasPassed(growing(0.9 * growthMax), passingAudit)).toBe(true);
});

test("samples of a stopped node and missing values are ignored", () => {
  const findings = analyzeSamples(
    createSamples((seconds) => (seconds < 36 ? { pid: null } : { heapMiB: null })),
    0,
  );
  expect(findings.every(({ drift }) => drift === null)).toBe(true);
  expect(hasPassed(findings, passingAudit)).toBe(true);
});

test("acknowledged writes must be applied exactly once, and unacknowledged ones may or may not be applied", () => {
  const auditVerdict = (after: number) => auditWrites(outcome, 5, after).verdict;
  expect(auditVerdict(104)).toBe("acknowledged writes are lost");
  expect([105, 106, 107].map(auditVerdict)).toEqual(Array(3).fill("each counted once"));
  expect(auditVerdict(108)).toBe("writes counted twice");
  expect(hasPassed([], auditWrites(outcome, 5, 104))).toBe(false);
  expect(hasPassed([], auditWrites(outcome, 5, 108))).toBe(false);
});

test("the warm-up is a fraction of a short run, and half an hour of a long run", () => {
  expect(computeWarmUpSeconds(20)).toBe(5);
  expect(computeWarmUpSeconds(86_400)).toBe(1_800);
});

test("the report names the series that grow", () => {
  const findings = analyzeSamples(
    createSamples((seconds) => ({ rssMiB: 10 * seconds })),
    0,
  );
  const run = { seconds: 40, warmUpSeconds: 0, samples: 40, restarts: 0 };
  const lines = formatReport(run, findings, passingAudit).split("\n");
  expect(lines.filter((line) => line.endsWith("GROWS"))).toEqual([
    expect.stringMatching(/^resident memory +node1 .* \+36000 +\+390 +128 +GROWS$/),
  ]);
  expect(lines.at(-1)).toMatch(/100 acknowledged, .* from 5 to 105: each counted once$/);
});

test("a metric is read by its whole name", () => {
  const text = "# HELP dstack_cluster_term x\ndstack_cluster_term_b 4\ndstack_cluster_term 3\n";
  expect(parseMetric(text, "term")).toBe(3);
  expect(parseMetric(text, "ter")).toBeNull();
  expect(parseMetric(undefined, "term")).toBeNull();
});
