/** Which members `connect` trusts while some of them fail verification. */
import { expect, test, vi } from "vitest";
import { localVerifyOptions } from "../../../../scripts/commands/shared/verifyOptions.ts";
import { verifyMembers } from "../../../../scripts/operations/connect/verified.ts";
import { missingEvidenceFindings } from "../../../../scripts/operations/verify/evidence.ts";
import { examine, type Verdict } from "../../../../scripts/operations/verify/examine.ts";
import { asUnjudged, failed } from "../../../../scripts/operations/verify/finding.ts";
import { queryMembers } from "../../../../scripts/operations/verify/queryMembers.ts";
import { createRecovery, onChain, records } from "../../commands/verify/samples.ts";

vi.mock("../../../../scripts/operations/verify/examine.ts");
vi.mock("../../../../scripts/operations/verify/queryMembers.ts", () => ({
  queryMembers: vi.fn(async () => ({
    listedMembers: records.map((member) => ({
      member,
      attestation: { kind: "answer", value: {} },
    })),
    unlistedNode: null,
  })),
}));
vi.mock("../../../../scripts/operations/verify/evidence.ts", async (importOriginal) => ({
  ...(await importOriginal<object>()),
  appraise: async () => ({ findings: [] }),
}));
vi.mock("../../../../scripts/operations/verify/contract.ts", () => ({
  openContract: () => ({ address: onChain.contract, read }),
}));
vi.mock("../../../../scripts/operations/connect/strict.ts", () => ({
  // The real audit finds a weakness if no member runs the allowed compose hash.
  createStrictCheck:
    () =>
    async ({ verdict }: { verdict: Verdict }) => ({
      refusal: verdict.passing === 0 ? "no member runs it" : null,
      isCurrent: true,
    }),
}));
const read = vi.fn(async () => onChain);

const { root: _root, ...defaults } = localVerifyOptions();
const options = { ...defaults, contract: onChain.contract, rpc: ["http://127.0.0.1:1"] };

/** @param pins null for a member that still has its first key, and may pass soon */
function createVerdict(...pins: readonly (string | null)[]): Verdict {
  const notNamed = failed("roster", "boot key", { expected: "the old one", actual: "a new one" });
  const members = records.map(({ slot, id: wallet, endpoint }, position) => {
    const pin = pins[position] ?? null;
    const findings = pin === null ? [asUnjudged("members", notNamed)] : [];
    return {
      slot,
      wallet,
      endpoint,
      pin,
      findings,
      answers: true,
      passes: pin !== null,
      ownRoot: null,
    };
  });
  const logs = { forks: [], common: null, laggards: [] };
  const passing = members.filter(({ passes }) => passes).length;
  return {
    cluster: onChain,
    members,
    given: null,
    logs,
    unrecordedLeader: null,
    presentedKeys: ["a", "b", "c"].map((firstKey, position) => pins[position] ?? firstKey),
    passing,
    quorum: 2,
  };
}

test("a member that is back is trusted while the next one fails for a moment, which is then verified soon", async () => {
  vi.mocked(examine)
    .mockResolvedValueOnce(createVerdict("a", "b", "c"))
    .mockResolvedValueOnce(createVerdict("new a", null, "c"))
    .mockResolvedValue(createVerdict("new a", "new b", "c"));
  const { trusted, reverify } = await verifyMembers(options);
  const next = await reverify(trusted.members);
  expect(next.members.map(({ pin }) => pin)).toEqual(["new a", "b", "c"]);
  expect(next.reverifyAfterMs).toBeLessThan(1_000);
  expect(vi.mocked(queryMembers).mock.lastCall?.[1].silenceMsMax).toBe(3_000);
});

test.for([
  { mayRepeat: true, readCount: 2, pin: "new a" },
  { mayRepeat: false, readCount: 1, pin: "a" },
])(
  "while a member rejoins, the chain is read again only if rounds may repeat: $mayRepeat",
  async ({ mayRepeat, readCount, pin }) => {
    vi.mocked(examine)
      .mockResolvedValueOnce(createVerdict("a", "b", "c"))
      .mockResolvedValueOnce(createVerdict(null, "b", "c"))
      .mockResolvedValue(createVerdict("new a", "b", "c"));
    const { trusted, reverify } = await verifyMembers(options);
    read.mockClear();
    const next = await reverify(trusted.members, () => mayRepeat);
    expect(next.members[0]?.pin).toBe(pin);
    expect(read).toHaveBeenCalledTimes(readCount);
  },
);

test.for([
  { problem: "has not rejoined", findings: createVerdict().members[0]?.findings ?? [] },
  { problem: "has no quote", findings: missingEvidenceFindings("503") },
])("a member that has restarted and $problem loses its old key", async ({ findings }) => {
  const members = createVerdict().members.map((member) => ({ ...member, findings }));
  vi.mocked(examine)
    .mockResolvedValueOnce(createVerdict("a", "b", "c"))
    .mockResolvedValue({ ...createVerdict(), members, presentedKeys: ["new a", "b", "c"] });
  const { trusted, reverify } = await verifyMembers(options);
  const next = await reverify(trusted.members, () => false);
  expect(next.members.map(({ pin }) => pin)).toEqual(["b", "c"]);
  expect(next.untrusted).toContain(records[0]?.endpoint);
});

test("a member without a quote is trusted again after silence, but not after a failed check", async () => {
  const findings = missingEvidenceFindings("503");
  const withoutQuote = createVerdict().members.map((member) => ({ ...member, findings }));
  const wrongApp = failed("chain of trust", "compose hash", { expected: "a", actual: "b" });
  const members = withoutQuote.map((member, position) =>
    position === 0 ? { ...member, findings: [wrongApp] } : { ...member, answers: false },
  );
  vi.mocked(examine)
    .mockResolvedValueOnce(createVerdict("a", "b", "c"))
    .mockResolvedValueOnce({ ...createVerdict(), members, presentedKeys: ["a"] })
    .mockResolvedValue({
      ...createVerdict(),
      members: withoutQuote,
      presentedKeys: ["a", "b", "new c"],
    });
  const { trusted, reverify } = await verifyMembers(options);
  expect((await reverify(trusted.members)).members).toEqual([]);
  expect((await reverify([])).members.map(({ pin }) => pin)).toEqual(["b"]);
});

const recovered = { ...onChain, recovery: createRecovery(1) };

/** Verifies three members. The next verification then finds a recovery, with these keys at the same endpoints. */
async function verifyBeforeRecovery(recoveriesMax: number | null, ...pins: (string | null)[]) {
  vi.mocked(examine)
    .mockResolvedValueOnce(createVerdict("a", "b", "c"))
    .mockResolvedValue({ ...createVerdict(...pins), cluster: recovered });
  const verified = await verifyMembers({ ...options, recoveriesMax });
  read.mockResolvedValueOnce(recovered);
  return verified;
}

test("after a recovery, an old key is not trusted at the endpoint of a new member", async () => {
  const { trusted, reverify } = await verifyBeforeRecovery(1, "x", "y", null);
  const next = await reverify(trusted.members);
  expect(next.members.map(({ pin }) => pin)).toEqual(["x", "y"]);
  expect([trusted.ended?.aborted, next.ended?.aborted]).toEqual([true, false]);
});

test("after a recovery, the key of a member that was silent does not return", async () => {
  const findings = missingEvidenceFindings("503");
  const members = createVerdict().members.map((member) => ({ ...member, findings }));
  const silent = members.map((member) => ({ ...member, answers: false }));
  vi.mocked(examine)
    .mockResolvedValueOnce(createVerdict("a", "b", "c"))
    .mockResolvedValueOnce({ ...createVerdict(), members: silent })
    .mockResolvedValue({ ...createVerdict(), members, cluster: recovered });
  const { trusted, reverify } = await verifyMembers(options);
  await reverify(trusted.members);
  read.mockResolvedValueOnce(recovered);
  expect((await reverify([])).members).toEqual([]);
});

test("a view from before a known recovery is replaced by the last view", async () => {
  const { trusted, reverify } = await verifyBeforeRecovery(null, "x", "y", "z");
  await reverify((await reverify(trusted.members)).members);
  expect(vi.mocked(examine).mock.lastCall?.[1].cluster).toEqual({ ...recovered, isLastView: true });
});

test("--max-recoveries refuses a further recovery, while running and at the start", async () => {
  const { trusted, reverify } = await verifyBeforeRecovery(0, "x", "y", "z");
  expect((await reverify(trusted.members)).members).toEqual([]);
  await expect(verifyMembers({ ...options, recoveriesMax: 0 })).rejects.toThrow(
    "--max-recoveries 0 refuses this cluster",
  );
});

test("with --strict too, members that wait for their restore are watched, and verified again soon", async () => {
  const findings = [failed("roster", "recovery", { expected: "restored", actual: "not restored" })];
  const members = createVerdict().members.map((member) => ({ ...member, findings }));
  const cluster = { ...recovered, view: { ...recovered.view, anchor: null } };
  vi.mocked(examine)
    .mockResolvedValueOnce(createVerdict("a", "b", "c"))
    .mockResolvedValue({ ...createVerdict(), members, cluster });
  const { trusted, reverify } = await verifyMembers({ ...options, audit: { record: "" } });
  read.mockResolvedValueOnce(cluster);
  expect(await reverify(trusted.members)).toMatchObject({
    members: [],
    untrusted: records.map(({ endpoint }) => endpoint),
    reverifyAfterMs: 5_000,
  });
});
