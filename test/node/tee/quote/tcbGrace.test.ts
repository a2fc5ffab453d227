import { expect, test } from "vitest";
import { machineChecks, type Policy, toAppraisal } from "../../../../node/src/tee/appraise.ts";
import {
  combineTcbStates,
  type TcbState,
  versionState,
} from "../../../../node/src/tee/quote/tcbLevels.ts";
import { goodEvidence, goodReference } from "../evidence.ts";

type Level = readonly [svn: number, date: string, status: string];

/** Intel's levels for the module TDX_01 in August 2026. */
const intelLevels: readonly Level[] = [
  [11, "2025-08-13", "UpToDate"],
  [6, "2025-05-14", "OutOfDate"],
  [4, "2024-03-13", "OutOfDate"],
  [2, "2023-08-09", "OutOfDate"],
];

function tcbState(svn: number, levels = intelLevels): TcbState {
  const parsed = levels.map(([isvsvn, date, tcbStatus]) => ({
    tcb: { isvsvn },
    tcbDate: `${date}T00:00:00Z`,
    tcbStatus,
  }));
  return versionState("TDX module", svn, parsed);
}

function toReference(trust: TcbState, now: string, policy: Partial<Policy> = {}) {
  return {
    ...goodReference,
    admission: { ...goodReference.admission, tcbUpToDateRequired: false },
    policy: { ...goodReference.policy, ...policy },
    trust,
    nowMs: Date.parse(now),
  };
}

function findFailures(...args: Parameters<typeof toReference>): readonly string[] {
  const checks = machineChecks(goodEvidence, toReference(...args));
  return checks.filter(({ ok }) => !ok).map(({ actual }) => actual);
}

test("a platform is accepted for 15 days after Intel requires the update that it lacks", () => {
  expect(findFailures(tcbState(6), "2026-08-13T10:00:00Z")).toEqual([]);
  expect(findFailures(tcbState(6), "2026-08-27T23:59:59Z")).toEqual([]);
  expect(findFailures(tcbState(6), "2026-08-28T00:00:00Z")).toEqual([
    "OutOfDate (the grace period ended at 2026-08-28T00:00:00.000Z)",
  ]);
});

test("the appraisal keeps Intel's status, and names the end of a grace period that is needed", () => {
  const appraise = (policy: Partial<Policy>) =>
    toAppraisal(goodEvidence, toReference(tcbState(6), "2026-08-14", policy));
  expect(appraise({})).toMatchObject({
    tcbStatus: "OutOfDate",
    tcbGraceEndsMs: Date.parse("2026-08-28"),
  });
  const tcbStatusesAllowed = ["UpToDate", "OutOfDate"];
  expect(appraise({ tcbStatusesAllowed })).not.toHaveProperty("tcbGraceEndsMs");
});

test("the grace period is that of the oldest missing update, whichever part lacks it", () => {
  const ended = ["OutOfDate (the grace period ended at 2025-03-28T00:00:00.000Z)"];
  expect(findFailures(tcbState(2), "2026-08-14")).toEqual(ended);
  expect(findFailures(combineTcbStates(tcbState(6), tcbState(2)), "2026-08-14")).toEqual(ended);
  expect(findFailures(combineTcbStates(tcbState(11), tcbState(6)), "2026-08-14")).toEqual([]);
});

test("a level that is more than a year older than the next one gets no grace period", () => {
  // SVN 6 was already required in February 2026, before Intel advanced its date to May 2025.
  expect(findFailures(tcbState(4), "2026-05-15")).toEqual(["OutOfDate"]);
  const both = combineTcbStates(tcbState(6), tcbState(4));
  expect(findFailures(both, "2026-08-14")).toEqual(["OutOfDate"]);
});

test("a revoked part gets no grace period, and ends that of the other parts", () => {
  const revoked = tcbState(6, intelLevels.with(1, [6, "2025-05-14", "Revoked"]));
  expect(findFailures(revoked, "2026-08-14")).toEqual(["Revoked"]);
  expect(findFailures(combineTcbStates(tcbState(6), revoked), "2026-08-14")).toEqual(["Revoked"]);
});

test("the grace period covers only missing updates, not a configuration that the policy refuses", () => {
  const state = tcbState(5, [
    [11, "2025-08-13", "UpToDate"],
    [10, "2025-08-13", "ConfigurationNeeded"],
    [5, "2025-05-14", "OutOfDateConfigurationNeeded"],
  ]);
  expect(findFailures(state, "2026-08-14")).toEqual(["OutOfDateConfigurationNeeded"]);
  const tcbStatusesAllowed = ["UpToDate", "ConfigurationNeeded"];
  expect(findFailures(state, "2026-08-14", { tcbStatusesAllowed })).toEqual([]);
});

test("a grace period of 0 refuses a platform even before Intel requires the update", () => {
  expect(findFailures(tcbState(6), "2025-09-01", { tcbGraceMs: 0 })).toEqual(["OutOfDate"]);
});

test("a contract that requires UpToDate allows no grace period", () => {
  const reference = {
    ...toReference(tcbState(6), "2026-08-14"),
    admission: goodReference.admission,
  };
  expect(machineChecks(goodEvidence, reference).filter(({ ok }) => !ok)).toMatchObject([
    { name: "TCB status by contract" },
  ]);
});
