import { expect, onTestFinished, test, vi } from "vitest";
import type { ConnectReport } from "../../../scripts/connect/verifier.ts";
import { createWeaknessCheck } from "../../../scripts/connect/weaknesses.ts";
import { weakImageHashes } from "../../../scripts/release/osImages.ts";
import { examineFiles } from "../../../scripts/verify/audit/audit.ts";
import type { ContractFacts } from "../../../scripts/verify/audit/facts.ts";
import { readContractFacts } from "../../../scripts/verify/audit/readContractFacts.ts";
import { localVerifyOptions } from "../../../scripts/verify/verifyOptions.ts";
import { type Changes, createFacts, currentRoot } from "../verify/audit/facts.ts";

vi.mock("../../../scripts/verify/audit/audit.ts", () => ({
  buildContractQuery: () => ({}),
  examineFiles: vi.fn(),
}));
vi.mock("../../../scripts/verify/audit/readContractFacts.ts", () => ({
  readContractFacts: vi.fn(),
}));
vi.mock("../../../scripts/verify/auditCluster.ts", async (importOriginal) => ({
  ...(await importOriginal<object>()),
  toMeasured: (member: object) => ({ ...member }),
}));
vi.mock("../../../scripts/lib/terminal.ts");

function createAudit(changes: Changes = {}, root = "root.pem", isStrict = true) {
  const facts = createFacts(changes);
  vi.mocked(examineFiles).mockResolvedValue(facts.files);
  vi.mocked(readContractFacts).mockResolvedValue(facts.contract as ContractFacts);
  const members = facts.members.map((member) => ({ ...member, wallet: member.name, passes: true }));
  const report = {
    chainGraceMs: 3_600_000,
    trust: { rootIsIntels: true },
    target: { endpoints: [] },
    verdict: { members, cluster: { block: { number: 1n }, isLastView: false } },
  };
  const check = createWeaknessCheck(
    { ...localVerifyOptions(), root },
    isStrict ? { record: "" } : null,
  );
  return {
    ...report.verdict,
    contract: facts.contract as ContractFacts,
    check: () => check(report as unknown as ConnectReport),
  };
}

async function findRefusal(changes: Changes): Promise<string | null> {
  return (await createAudit(changes).check()).refusal;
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

test("without --strict, a choice of trust is accepted, and a weak image is refused as soon as it is allowed", async () => {
  vi.useFakeTimers({ toFake: ["Date"] });
  onTestFinished(() => void vi.useRealTimers());
  const owner = { kind: "account", address: "0x0e" } as const;
  const { contract, check } = createAudit({ contract: { owner } }, "root.pem", false);
  expect((await check()).refusal).toBeNull();
  const otherOsImages = weakImageHashes.slice(0, 1);
  vi.mocked(readContractFacts).mockResolvedValue({ ...contract, osImageCount: 2, otherOsImages });
  vi.advanceTimersByTime(300_000);
  expect((await check()).refusal).toContain("the contract allows dstack-0.5.8");
  expect((await createAudit({}, "dev", false).check()).refusal).toBeNull();
});

test.for([true, false])(
  "only the member whose new file does not arrive is left out, with --strict: %s",
  async (isStrict) => {
    const { members, check } = createAudit({}, "root.pem", isStrict);
    await check();
    const file = { composeHash: "0xff", members: [] } as const;
    Object.assign(members[0] ?? {}, { composeHash: file.composeHash, endpoint: "upgraded" });
    const content = { unknown: "no response" };
    vi.mocked(examineFiles).mockResolvedValue([{ ...file, content, isWithheld: true }]);
    expect(await check()).toMatchObject({ refusal: null, unjudged: ["upgraded"] });
    for (const member of members) Object.assign(member, { composeHash: file.composeHash });
    expect((await check()).refusal).toContain("no response");
  },
);

test("--strict keeps the contract's facts only for the grace period", async () => {
  vi.useFakeTimers({ toFake: ["Date"] });
  onTestFinished(() => void vi.useRealTimers());
  const { check } = createAudit();
  await check();
  vi.mocked(readContractFacts).mockRejectedValue(new Error("status 503"));
  vi.advanceTimersByTime(3_000_000);
  expect(await check()).toEqual({ refusal: null, isCurrent: false, unjudged: [] });
  vi.advanceTimersByTime(700_000);
  expect((await check()).outage).toContain("CHAIN_GRACE_MS");
});

test("--strict refuses simulated quotes, and a file that does not arrive at the first contact", async () => {
  expect((await createAudit({}, "dev").check()).refusal).toContain("quotes are simulated");
  const content = { unknown: "no response" };
  const { check } = createAudit({
    files: [{ composeHash: "0xc1", members: [], content, isWithheld: true }],
  });
  for (const _ of [1, 2]) expect((await check()).refusal).toContain("no response");
});

test("--strict judges a failing member by its last valid quote, so an outage neither hides nor causes a weakness", async () => {
  const weak = createAudit({ lastMember: { osImageHash: "0x0b" } });
  await weak.check();
  Object.assign(weak.members[2] ?? {}, { passes: false });
  expect((await weak.check()).refusal).toContain("the image of node3");

  const { members, check } = createAudit();
  await check();
  Object.assign(members[2] ?? {}, { passes: false, osImageHash: "0x0b" });
  expect((await check()).refusal).toBeNull();
});

test.for([
  { standing: "announced", isRefusedLater: false },
  { standing: "foreign", isRefusedLater: true },
] as const)(
  "--strict refuses a further KMS root that is $standing at the start, and later: $isRefusedLater",
  async ({ standing, isRefusedLater }) => {
    const kmsRoots = [currentRoot, { address: "0xa2", standing } as const];
    expect(await findRefusal({ contract: { kmsRoots } })).toContain("0xa2");
    const { members, contract, check } = createAudit();
    await check();
    vi.mocked(readContractFacts).mockResolvedValue({ ...contract, kmsRoots });
    members.pop();
    expect((await check()).refusal !== null).toBe(isRefusedLater);
  },
);

test("--strict reads nothing while the chain is lost", async () => {
  const { members, cluster, check } = createAudit();
  vi.clearAllMocks();
  for (const isLastView of [false, false, true]) {
    cluster.isLastView = isLastView;
    expect(await check()).toMatchObject({ refusal: null, isCurrent: !isLastView });
    members.length = Math.max(1, members.length - 1);
  }
  expect(readContractFacts).toHaveBeenCalledTimes(2);
});
