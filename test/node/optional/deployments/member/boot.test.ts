import { expect, test } from "vitest";
import { createBoot } from "../../../../../node/src/optional/deployments/member/boot.ts";
import { pendingReports } from "../../../../../node/src/optional/deployments/member/pendingReports.ts";
import type { Member, Replica } from "../../../../../node/src/optional/deployments/tables.ts";

const { signal } = new AbortController();
const row = (overrides: Partial<Replica>) =>
  ({ atMostOnce: true, stopAfterDisconnectMs: 30_000, state: "healthy", ...overrides }) as Replica;
const heardSince = (index: number) => ({ heardSince: index }) as Member;

test("only the member's boot that the log records creates an at-most-once replica's container", async () => {
  const boot = createBoot();
  const begins = (overrides: Partial<Replica>) => boot.mayStart(() => row(overrides), signal);
  expect(await begins({ boot: boot.id })).toBe(true);
  expect(await begins({ boot: "a clone" })).toBe(false);
  expect(await begins({ boot: "a clone", atMostOnce: false })).toBe(true);
  expect(await boot.mayStart(() => undefined, signal)).toBe(false);

  const rows = [row({ boot: null }), row({ boot: "a clone" })];
  expect(await boot.mayStart(() => rows.shift(), signal)).toBe(false);
});

test("a replica is reported as gone immediately if this process ran it, and after the stop timeout if another boot started it", () => {
  let nowMs = 0;
  const boot = createBoot(() => nowMs);
  const countGone = (overrides: Partial<Replica>, isClaimedHere = false) => {
    const report = () =>
      ({ state: "stopping", reason: null, exitCode: null, restarts: 0 }) as never;
    const keepers = new Map([
      ["web/1-0", { report, isRemoved: () => true, isClaimedHere: () => isClaimedHere }],
    ]);
    return pendingReports(keepers, new Map([["web/1-0", row(overrides)]]), boot).gone.length;
  };
  boot.observe(heardSince(1));
  nowMs = 49_999;
  boot.observe(heardSince(1));
  expect(countGone({ boot: "a clone" })).toBe(0);
  expect(countGone({ boot: "a clone" }, true)).toBe(1);
  expect(countGone({ boot: "a clone", state: "lost" })).toBe(1);
  expect(countGone({ boot: "a clone", atMostOnce: false })).toBe(1);
  expect(countGone({ boot: null })).toBe(1);
  expect(countGone({ boot: boot.id })).toBe(1);

  // The other boot was heard in between.
  boot.observe(heardSince(9));
  nowMs += 49_999;
  expect(countGone({ boot: "a clone" })).toBe(0);
  nowMs += 1;
  expect(countGone({ boot: "a clone" })).toBe(1);
});
