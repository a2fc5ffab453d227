/** Formats the results of a run as text. */
import { columns } from "../../../lib/columns.ts";
import type { NodeUnderTest } from "../../clusterUnderTest.ts";
import { describeAvailability } from "../judge/deploymentHistory.ts";
import type { Finding, Judgement } from "../judge/judge.ts";
import type { Run } from "../run.ts";
import { describeTarget, type PlannedFault } from "../schedule/schedule.ts";
import { countPerSecond, measureAvailability, measureRecoveries } from "./tally.ts";
import { drawTimeline, formatRecoveryTable, formatSeconds } from "./terminal.ts";

export type Report = Run & {
  readonly judgement: Judgement;
  readonly seed: number;
  readonly nodes: readonly NodeUnderTest[];
  readonly schedule: readonly PlannedFault[];
  /** The launcher's messages during the run. */
  readonly notes: readonly string[];
};

export function formatSummary(report: Report, width: number): string {
  const { evidence, samples, lengthNs, judgement } = report;
  const { operations, strikes } = evidence;
  const seconds = countPerSecond(operations, lengthNs);
  const skipped = strikes.filter((strike) => strike.skipped !== null);
  return [
    "",
    drawTimeline({ seconds, strikes, samples }, width),
    "",
    formatRecoveryTable(measureRecoveries(operations, strikes)),
    "",
    formatAvailability(report),
    ...(evidence.deployment === null ? [] : [describeAvailability(evidence.deployment)]),
    ...skipped.map(({ number, name, skipped: why }) => `not injected: ${number}. ${name}: ${why}`),
    ...describeUnreachedFaults(report),
    "",
    ...describeJudgement(judgement),
  ].join("\n");
}

function formatAvailability({ evidence, lengthNs }: Report): string {
  const availability = measureAvailability(evidence.operations, lengthNs);
  const { writesAcknowledged, runSeconds, servedSeconds, longestSilenceMs } = availability;
  const share = ((100 * servedSeconds) / Math.max(1, runSeconds)).toFixed(1);
  return (
    `${writesAcknowledged} writes acknowledged, in ${servedSeconds} of ${runSeconds} seconds ` +
    `(${share} %); the longest gap between writes was ${formatSeconds(longestSilenceMs)} s`
  );
}

function describeUnreachedFaults({ schedule, evidence }: Report): readonly string[] {
  const missing = schedule.slice(evidence.strikes.length);
  if (missing.length === 0) return [];
  const names = missing.map(({ fault }) => fault.name).join(", ");
  return [`not injected before the run ended: ${names}`];
}

export function decideVerdict({ findings, unknown }: Judgement): "passed" | "failed" | "unknown" {
  if (findings.length > 0) return "failed";
  return unknown.length > 0 ? "unknown" : "passed";
}

/** The titles under which checks are printed. The keys are the checks' names in `report.json` and `--json`, which do not change. */
const checkTitles: Readonly<Record<string, string>> = {
  "reads show a state there was": "reads return a committed state",
  "watches tell each revision once": "watches deliver each revision once",
  "reads at old revisions have all keys": "reads at old revisions return all keys",
  "leases keep their time, and end at once": "leases expire on time and atomically",
  "a service's changes have one history": "each feature flag has a single history",
  "each job ends once, in its time": "each job ends once, by its deadline",
  "claims get higher fences": "fencing tokens of claims increase",
  "reputation and totals equal the history": "reputations and totals match the history",
  "as many replicas as asked for, and none left": "replica count is correct, and none is leaked",
  "one leader a term": "at most one leader per term",
  "no node gave up": "no node exited with a fatal error",
  "writes go on where promised": "writes continue during tolerated faults",
  "well again after each fault": "cluster recovers after each fault",
};

function formatCheckTitle(check: string): string {
  return checkTitles[check] ?? check;
}

/** Lists every check, and then all violations and unknown results. */
export function describeJudgement(judgement: Judgement): readonly string[] {
  const { checks, findings, unknown } = judgement;
  const hasFinding = (findingList: readonly Finding[], name: string) =>
    findingList.some(({ check }) => check === name);
  const rows = checks.map(({ check, on }) => {
    if (hasFinding(findings, check)) return ["  VIOLATED", formatCheckTitle(check), on];
    return [hasFinding(unknown, check) ? "  NOT KNOWN" : "  ok", formatCheckTitle(check), on];
  });
  const formatFindings = (findingList: readonly Finding[]) =>
    findingList.map(({ check, text }) => `  ${formatCheckTitle(check)}: ${text}`);
  const unknownLines = ["Not everything could be checked:", ...formatFindings(unknown)];
  return [
    ...columns(rows),
    "",
    ...(findings.length > 0 ? ["FAILED:", ...formatFindings(findings)] : []),
    ...(unknown.length > 0 ? unknownLines : []),
    ...(findings.length + unknown.length === 0 ? ["PASSED"] : []),
  ];
}

export function describeSchedule(schedule: readonly PlannedFault[]): string {
  const rows = schedule.map((planned) => [
    `${planned.number}.`,
    `at ${formatSeconds(planned.atMs)} s`,
    `for ${formatSeconds(planned.holdMs)} s`,
    planned.fault.name,
    describeTarget(planned),
  ]);
  return columns(rows).join("\n");
}
