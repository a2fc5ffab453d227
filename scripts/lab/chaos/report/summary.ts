/** Formats the results of a run for people. */
import { columns } from "../../../lib/columns.ts";
import type { SubjectNode } from "../../subject.ts";
import { availabilityOf } from "../judge/deploymentHistory.ts";
import type { Finding, Judgement } from "../judge/judge.ts";
import type { Run } from "../run.ts";
import { describeTarget, type Planned } from "../schedule/schedule.ts";
import { perSecond, recoveriesOf, serviceOf } from "./tally.ts";
import { inSeconds, recoveryTable, timelineOf } from "./terminal.ts";

export type Report = Run & {
  readonly judgement: Judgement;
  readonly seed: number;
  readonly nodes: readonly SubjectNode[];
  readonly schedule: readonly Planned[];
  /** The launcher's messages during the run. */
  readonly notes: readonly string[];
};

export function summaryOf(report: Report, width: number): string {
  const { evidence, samples, lengthNs, judgement } = report;
  const { operations, strikes } = evidence;
  const seconds = perSecond(operations, lengthNs);
  const skipped = strikes.filter((strike) => strike.skipped !== null);
  return [
    "",
    timelineOf({ seconds, strikes, samples }, width),
    "",
    recoveryTable(recoveriesOf(operations, strikes)),
    "",
    serviceLine(report),
    ...(evidence.deployment === null ? [] : [availabilityOf(evidence.deployment)]),
    ...skipped.map(({ number, name, skipped: why }) => `not struck: ${number}. ${name}: ${why}`),
    ...notReached(report),
    "",
    ...describeJudgement(judgement),
  ].join("\n");
}

function serviceLine({ evidence, lengthNs }: Report): string {
  const service = serviceOf(evidence.operations, lengthNs);
  const { writesAcknowledged, runSeconds, servedSeconds, longestSilenceMs } = service;
  const share = ((100 * servedSeconds) / Math.max(1, runSeconds)).toFixed(1);
  return (
    `${writesAcknowledged} writes acknowledged, in ${servedSeconds} of ${runSeconds} seconds ` +
    `(${share} %); the longest silence was ${inSeconds(longestSilenceMs)} s`
  );
}

function notReached({ schedule, evidence }: Report): readonly string[] {
  const missing = schedule.slice(evidence.strikes.length);
  if (missing.length === 0) return [];
  const names = missing.map(({ fault }) => fault.name).join(", ");
  return [`not reached in the time: ${names}`];
}

export function verdictOf({ findings, unknown }: Judgement): "passed" | "failed" | "unknown" {
  if (findings.length > 0) return "failed";
  return unknown.length > 0 ? "unknown" : "passed";
}

/** Lists every check, then everything that speaks against them. */
export function describeJudgement(judgement: Judgement): readonly string[] {
  const { checks, findings, unknown } = judgement;
  const isIn = (found: readonly Finding[], name: string) =>
    found.some(({ check }) => check === name);
  const rows = checks.map(({ check, on }) => {
    if (isIn(findings, check)) return ["  VIOLATED", check, on];
    return [isIn(unknown, check) ? "  NOT KNOWN" : "  ok", check, on];
  });
  const lines = (found: readonly Finding[]) =>
    found.map(({ check, text }) => `  ${check}: ${text}`);
  const unknownTold = ["Not everything could be checked:", ...lines(unknown)];
  return [
    ...columns(rows),
    "",
    ...(findings.length > 0 ? ["FAILED:", ...lines(findings)] : []),
    ...(unknown.length > 0 ? unknownTold : []),
    ...(findings.length + unknown.length === 0 ? ["PASSED"] : []),
  ];
}

export function describeSchedule(schedule: readonly Planned[]): string {
  const rows = schedule.map((planned) => [
    `${planned.number}.`,
    `at ${inSeconds(planned.atMs)} s`,
    `for ${inSeconds(planned.holdMs)} s`,
    planned.fault.name,
    describeTarget(planned),
  ]);
  return columns(rows).join("\n");
}
