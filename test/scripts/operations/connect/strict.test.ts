import { expect, test, vi } from "vitest";
import { localVerifyOptions } from "../../../../scripts/commands/shared/verifyOptions.ts";
import { createStrictCheck } from "../../../../scripts/operations/connect/strict.ts";
import { examineFiles } from "../../../../scripts/operations/verify/audit/audit.ts";
import type { ContractFacts } from "../../../../scripts/operations/verify/audit/facts.ts";
import { readContractFacts } from "../../../../scripts/operations/verify/audit/readContractFacts.ts";
import type { ConnectReport } from "../../../../scripts/operations/connect/verifier.ts";
import { type Changes, createFacts } from "../verify/audit/facts.ts";

vi.mock("../../../../scripts/operations/verify/audit/audit.ts", () => ({
  buildContractQuery: () => ({}),
  examineFiles: vi.fn(),
}));
vi.mock("../../../../scripts/operations/verify/audit/readContractFacts.ts", () => ({
  readContractFacts: vi.fn(),
}));
vi.mock("../../../../scripts/operations/verify/auditCluster.ts", () => ({
  toMeasured: (member: unknown) => member,
}));

async function findRefusal(changes: Changes): Promise<string | null> {
  const facts = createFacts(changes);
  vi.mocked(examineFiles).mockResolvedValue(facts.files);
  vi.mocked(readContractFacts).mockResolvedValue(facts.contract as ContractFacts);
  const members = facts.members.map((member) => ({ ...member, wallet: member.name, passes: true }));
  const report = {
    target: { endpoints: [] },
    verdict: { members, cluster: { block: { number: 1n } } },
  };
  const check = createStrictCheck({ ...localVerifyOptions(), root: "root.pem" }, { record: "" });
  return (await check(report as unknown as ConnectReport)).refusal;
}

test("--strict accepts a shared machine and a new CA key of the KMS, but no weakness beside them", async () => {
  const changes: Changes = {
    lastMember: { deviceId: "0xd1" },
    file: { kmsCaKey: "30aa" },
    contract: { kms: { address: "0x4b", caKey: "30bb" } },
  };
  expect(await findRefusal(changes)).toBeNull();
  expect(await findRefusal({ ...changes, settings: { rpcQuorum: 1 } })).toContain("single RPC");
});
