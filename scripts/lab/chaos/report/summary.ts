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
    `(${share} %); the longest silence was ${formatSeconds(longestSilenceMs)} s`
  );
}

function describeUnreachedFaults({ schedule, evidence }: Report): readonly string[] {
  const missing = schedule.slice(evidence.strikes.length);
  if (missing.length === 0) return [];
  const names = missing.map(({ fault }) => fault.name).join(", ");
  return [`not reached in the time: ${names}`];
}

export function decideVerdict({ findings, unknown }: Judgement): "passed" | "failed" | "unknown" {
  if (findings.length > 0) return "failed";
  return unknown.length > 0 ? "unknown" : "passed";
}

/** Lists every check, and then all violations and unknown results. */
export function describeJudgement(judgement: Judgement): readonly string[] {
  const { checks, findings, unknown } = judgement;
  const hasFinding = (findingList: readonly Finding[], name: string) =>
    findingList.some(({ check }) => check === name);
  const rows = checks.map(({ check, on }) => {
    if (hasFinding(findings, check)) return ["  VIOLATED", check, on];
    return [hasFinding(unknown, check) ? "  NOT KNOWN" : "  ok", check, on];
  });
  const formatFindings = (findingList: readonly Finding[]) =>
    findingList.map(({ check, text }) => `  ${check}: ${text}`);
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
