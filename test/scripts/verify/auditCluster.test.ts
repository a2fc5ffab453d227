/** An audit relies only on the members that have passed verification. */

import { expect, test, vi } from "vitest";
import { unreachable } from "../../../node/src/chain/errors.ts";
import { audit } from "../../../scripts/verify/audit/audit.ts";
import { auditCluster } from "../../../scripts/verify/auditCluster.ts";
import { ok } from "../../../scripts/verify/finding.ts";
import { listPrivateGrants } from "../../../scripts/verify/grants/listPrivateGrants.ts";
import type { Report } from "../../../scripts/verify/report.ts";
import { localVerifyOptions } from "../../../scripts/verify/verifyOptions.ts";
import { examineCluster } from "../../../scripts/verify/verifyTarget.ts";
import { onChain, records } from "./samples.ts";

vi.mock("../../../scripts/verify/verifyTarget.ts", () => ({
  examineCluster: vi.fn(),
  withMemberNames: async (report: Report) => report,
}));
vi.mock("../../../scripts/verify/audit/audit.ts", () => ({
  audit: vi.fn(async () => ({ warnings: [] })),
}));
vi.mock("../../../scripts/verify/grants/listPrivateGrants.ts", () => ({
  listPrivateGrants: vi.fn(async () => ({ isComplete: true })),
}));

const findings = ["OS image", "compose hash", "device", "KMS root"].map((check) =>
  ok("measurements", check, "ab"),
);

/** The first member fails. */
function runAudit(quorumIsEnough: boolean, root = "root.pem"): Promise<Report> {
  const members = records.map(({ id: wallet }, at) => ({ wallet, findings, passes: at > 0 }));
  const verdict = {
    cluster: onChain,
    members,
    given: null,
    logs: { forks: [] },
    passing: 2,
    quorum: 2,
  };
  const endpoints = [{ name: "rpc 1", call: () => Promise.reject(unreachable("status 503")) }];
  const target = { endpoints, pinned: true, nodeNames: new Map() };
  vi.mocked(examineCluster).mockResolvedValue({
    verdict,
    target,
    trust: { rootIsIntels: true },
    quorumIsEnough,
  } as unknown as Report);
  return auditCluster({ ...localVerifyOptions(), root }, { record: "" });
}

test("a cluster that fails verification is not audited", async () => {
  expect(await runAudit(false)).not.toHaveProperty("audit");
});

test("with --quorum, a member that fails is named, and supplies neither measurements nor grants", async () => {
  await runAudit(true);
  expect(vi.mocked(audit).mock.lastCall?.[0]).toMatchObject({
    members: [{ name: "token-2" }, { name: "token-6" }],
    otherMembers: ["token-1"],
  });
  expect(vi.mocked(listPrivateGrants).mock.lastCall?.[0].members).toHaveLength(2);
});

test("a simulated cluster gets no audit of its measurements", async () => {
  vi.mocked(audit).mockClear();
  expect(JSON.stringify((await runAudit(true, "dev")).audit)).toContain("simulated");
  expect(audit).not.toHaveBeenCalled();
});
