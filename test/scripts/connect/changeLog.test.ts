import { expect, test, vi } from "vitest";
import { createChangeLog } from "../../../scripts/connect/changeLog.ts";
import { printError } from "../../../scripts/lib/terminal.ts";
import { failed } from "../../../scripts/verify/finding.ts";
import type { Report } from "../../../scripts/verify/report.ts";
import { nameFailures } from "../../../scripts/verify/verifyTarget.ts";

vi.mock("../../../scripts/lib/terminal.ts");
vi.mock("../../../scripts/verify/verifyTarget.ts");
vi.mock("../../../scripts/verify/report.ts", () => ({
  formatSummary: ({ verdict, target }: Report) =>
    verdict.members.map(({ wallet }) => target.nodeNames.get(wallet) ?? wallet).join(" "),
}));

function createReport(wallets: readonly string[], failedChecks: readonly string[] = []): Report {
  const findings = failedChecks.map((check) =>
    failed("roster", check, { expected: "a", actual: "b" }),
  );
  const members = wallets.map((wallet) => ({ wallet, findings }));
  return { verdict: { members }, target: { nodeNames: new Map() } } as unknown as Report;
}

test("the log searches the chain for names again only if there is a new member", async () => {
  vi.mocked(nameFailures).mockImplementation(async (report) => {
    const { members } = report.verdict;
    const nodeNames = new Map(members.map(({ wallet }) => [wallet, `node-${wallet}`]));
    return { ...report, target: { ...report.target, nodeNames } };
  });
  const log = createChangeLog(createReport(["1"]));
  for (const wallets of [["1", "2"], ["2"], ["2"], ["2", "3"]]) log(createReport(wallets));
  await expect
    .poll(() => vi.mocked(printError).mock.calls.flat())
    .toEqual(["node-1 node-2", "node-2", "node-2 node-3"]);
  expect(nameFailures).toHaveBeenCalledTimes(2);
});

test.for([
  { checks: ["boot key", "leader"], hasHint: true },
  { checks: ["boot key", "TLS key"], hasHint: false },
])("a restart is named as a cause of $checks: $hasHint", async ({ checks, hasHint }) => {
  vi.mocked(nameFailures).mockImplementation(async (report) => report);
  const { mock } = vi.mocked(printError).mockClear();
  createChangeLog(createReport(["1"]))(createReport(["2"], checks));
  await expect.poll(() => mock.lastCall?.[0].includes("until it has rejoined")).toBe(hasHint);
});
