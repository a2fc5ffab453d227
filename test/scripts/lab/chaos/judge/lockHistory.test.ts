import { expect, test } from "vitest";
import { judge } from "../../../../../scripts/lab/chaos/judge/judge.ts";
import {
  findLockViolations,
  type Tenure,
} from "../../../../../scripts/lab/chaos/judge/lockHistory.ts";
import { validEvidence } from "./history.ts";

function tenure(lease: string, acquired: number, proved: number, more: Partial<Tenure> = {}) {
  return { queue: "job", lease, attempts: 1, acquired, proved, hadKey: true, ...more };
}

test("holders that follow one another pass, as do simultaneous holders of different locks", () => {
  const other = tenure("c", 0, 40, { queue: "other" });
  expect(findLockViolations([tenure("b", 20, 30), tenure("a", 0, 10), other])).toEqual([]);
});

test("each client that gets a lock before an earlier holder's last proof is a violation", () => {
  const tenures = [tenure("a", 0, 50, { attempts: 2 }), tenure("b", 10, 20), tenure("c", 30, 40)];
  expect(findLockViolations(tenures)).toEqual([
    "lease b got job while lease a (which asked 2 times) held it",
    "lease c got job while lease a (which asked 2 times) held it",
  ]);
});

test("a holder whose key is gone fails the run, even if nobody else got the lock", () => {
  const tenures = [tenure("a", 0, 10, { hadKey: false })];
  expect(judge({ ...validEvidence, tenures }).findings).toEqual([
    { check: "locks and elections have one holder", text: expect.stringContaining("lost its key") },
  ]);
});
