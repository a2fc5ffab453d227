/** Which members `connect` trusts while some of them fail verification. */

import { createServer } from "node:https";
import { expect, onTestFinished, test, vi } from "vitest";
import { wrongContract } from "../../../node/src/chain/contract/version.ts";
import { ChainError } from "../../../node/src/chain/errors.ts";
import { noHash } from "../../../node/src/consensus/state/ids.ts";
import { createTlsIdentity } from "../../../node/src/transport/identity.ts";
import { serveMetrics } from "../../../scripts/connect/metrics.ts";
import { reorganisationBlocks } from "../../../scripts/connect/recoveryGuard.ts";
import {
  chooseReverifyAfterMs,
  createMemberVerifier,
  retryMs,
  verifyMembers,
} from "../../../scripts/connect/verified.ts";
import type { WeaknessCheck } from "../../../scripts/connect/weaknesses.ts";
import { UsageError } from "../../../scripts/lib/command.ts";
import { formatPin } from "../../../scripts/verify/channel.ts";
import { missingEvidenceFindings } from "../../../scripts/verify/evidence.ts";
import { examine, type Verdict } from "../../../scripts/verify/examine.ts";
import { asUnjudged, type Finding, failed, ok } from "../../../scripts/verify/finding.ts";
import { queryMembers } from "../../../scripts/verify/queryMembers.ts";
import { localVerifyOptions } from "../../../scripts/verify/verifyOptions.ts";
import { examineCluster } from "../../../scripts/verify/verifyTarget.ts";
import { patienceMs } from "../../support/patience.ts";
import { listenLocally, portOf, serveHttp } from "../../support/servers.ts";
import { createRecovery, onChain, records, statusResponse } from "../verify/samples.ts";

vi.mock("../../../scripts/verify/examine.ts");
vi.mock("../../../scripts/verify/queryMembers.ts", () => ({
  queryMembers: vi.fn(async () => ({
    listedMembers: records.map((member) => ({
      member,
      attestation: {
        kind: "answer",
        value: { grace: { chainMs: 3_600_000, collateralMs: 86_400_000 } },
      },
    })),
    unlistedNode: null,
  })),
}));
vi.mock("../../../scripts/verify/evidence.ts", async (importOriginal) => ({
  ...(await importOriginal<object>()),
  appraise: async () => ({ findings: [] }),
}));
vi.mock("../../../scripts/verify/contract.ts", () => ({
  openContract: () => ({ address: onChain.contract, read }),
}));
vi.mock("../../../scripts/connect/weaknesses.ts", () => ({
  createWeaknessCheck: (_: unknown, strictSources: unknown) =>
    strictSources === null ? checkFatalWeaknesses : checkWeaknesses,
}));
// The real audit finds a weakness if no member runs the allowed compose hash.
const checkWeaknesses = vi.fn<WeaknessCheck>(async ({ verdict }) => ({
  refusal: verdict.passing === 0 ? "no member runs it" : null,
  isCurrent: true,
}));
const checkFatalWeaknesses = vi.fn<WeaknessCheck>(async () => ({ refusal: null, isCurrent: true }));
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

const strictOptions = { ...options, audit: { record: "" } };

test("connect does not start without an attested key, or if the audit refuses the cluster", async () => {
  const verdict = createVerdict("a", "b", "c");
  const members = verdict.members.map((member) => ({ ...member, pin: null }));
  vi.mocked(examine)
    .mockResolvedValueOnce({ ...verdict, members })
    .mockResolvedValue(verdict);
  await expect(verifyMembers(options)).rejects.toThrow("no member has an attested TLS key");
  checkFatalWeaknesses.mockResolvedValueOnce({ refusal: "a weakness", isCurrent: true });
  await expect(verifyMembers(options)).rejects.toThrow("a weakness");
});

test("a sidecar and --metrics end if only a node names the contract", async () => {
  vi.mocked(examine).mockResolvedValue(createVerdict("a", "b", "c"));
  const target = await serveHttp((_, response) => response.end(JSON.stringify(statusResponse(0))));
  const { contract: _, ...unpinned } = { ...options, target };
  await expect(createMemberVerifier(unpinned, { needsPinnedContract: true })()).rejects.toThrow(
    UsageError,
  );
  await expect(serveMetrics(0, unpinned)).rejects.toThrow("a node cannot say which cluster");
});

test.for([
  { audit: { refusal: "a weakness" }, pins: [], outage: null },
  {
    audit: { outage: "its facts are old" },
    pins: [],
    outage: "connect forwards nothing, because its facts are old",
  },
  { audit: { unjudged: [records[0]?.endpoint ?? ""] }, pins: ["b", "c"], outage: null },
  { audit: { isCurrent: false }, pins: ["a", "b", "c"], outage: null },
])(
  "after the audit $audit, --strict trusts $pins, and verifies again soon",
  async ({ audit, pins, outage }) => {
    vi.mocked(examine).mockResolvedValue(createVerdict("a", "b", "c"));
    const { trusted, reverify, findOutage } = await verifyMembers(strictOptions);
    checkWeaknesses.mockResolvedValueOnce({ refusal: null, isCurrent: true, ...audit });
    const next = await reverify(trusted.members);
    expect([next.members.map(({ pin }) => pin), findOutage()]).toEqual([pins, outage]);
    expect(next.reverifyAfterMs).toBeLessThan(2 * retryMs);
    expect(await reverify(next.members)).toEqual(trusted);
  },
);

test("members are not trusted if a slow read finds a recovery while they are verified", async () => {
  vi.mocked(examine).mockResolvedValue(createVerdict("a", "b", "c"));
  const { trusted, reverify } = await verifyMembers(strictOptions);
  checkWeaknesses.mockImplementationOnce(async () => {
    read.mockResolvedValueOnce(recovered);
    await reverify([]);
    return { refusal: null, isCurrent: true };
  });
  expect((await reverify(trusted.members)).members).toEqual([]);
});

test("a fork ends the trust in all members, even in those that pass", async () => {
  const verdict = createVerdict("a", "b", "c");
  const logs = { ...verdict.logs, forks: [{ beginning: noHash, index: 1, words: [] }] };
  vi.mocked(examine)
    .mockResolvedValueOnce(verdict)
    .mockResolvedValue({ ...verdict, logs });
  const { trusted, reverify } = await verifyMembers(options);
  expect((await reverify(trusted.members)).members).toEqual([]);
});

test("a verification that fails within the grace period does not drop the members", async () => {
  vi.mocked(examine).mockResolvedValue(createVerdict("a", "b", "c"));
  const { trusted, reverify, findOutage, listDeadlines } = await verifyMembers(options);
  read.mockRejectedValueOnce(wrongContract(onChain.contract, "there is no code"));
  await expect(reverify(trusted.members)).rejects.toThrow("there is no code");
  expect([findOutage(), listDeadlines()]).toMatchObject([null, [{ cause: "chain" }]]);
});

test("--metrics scrapes a member with its verified key, also while it cannot be judged, but not once it is refused", async () => {
  const { certificate: cert, privateKey, tlsKey } = await createTlsIdentity("127.0.0.1");
  const key = privateKey.export({ type: "pkcs8", format: "pem" });
  const member = createServer({ cert, key }, (_, response) => response.end("up 1\n"));
  const endpoint = `https://127.0.0.1:${await listenLocally(member)}`;
  // The second member has another key than the verified one, so each of its scrapes starts a verification.
  const restarted = [ok("channel", "TLS key", formatPin("00".repeat(32)))];
  function setFindings(first: readonly Finding[]): void {
    const verdict = createVerdict("a", "b", "c");
    const members = verdict.members.map((each, at) => ({
      ...each,
      endpoint,
      findings: at === 0 ? first : restarted,
    }));
    vi.mocked(examine).mockResolvedValue({ ...verdict, members });
  }
  setFindings([ok("channel", "TLS key", formatPin(tlsKey))]);
  const server = await serveMetrics(0, options);
  onTestFinished(() => void server.close());
  const fetchText = async (path: string) =>
    (await fetch(`http://127.0.0.1:${portOf(server)}${path}`)).text();
  const scrape = (position: number) => fetchText(`/members/${records[position]?.id}/metrics`);
  async function scrapeAfterVerification(): Promise<string> {
    const count = vi.mocked(examine).mock.calls.length;
    // A second one begins only after the first has ended.
    await expect
      .poll(() => scrape(1).then(() => vi.mocked(examine).mock.calls.length))
      .toBeGreaterThan(count + 1);
    return await scrape(0);
  }
  expect(await scrape(0)).toBe("up 1\n");
  expect(await scrape(1)).not.toContain("up 1");
  setFindings(missingEvidenceFindings("503"));
  expect(await scrapeAfterVerification()).toBe("up 1\n");
  setFindings([failed("measurements", "compose hash", { expected: "a", actual: "b" })]);
  expect(await scrapeAfterVerification()).toContain("it has not passed verification");

  read.mockRejectedValue(wrongContract(onChain.contract, "there is no code"));
  onTestFinished(() => void read.mockReset());
  await expect.poll(() => scrape(1).then(() => fetchText("/metrics"))).toContain('cause="chain"');
  expect(JSON.parse(await fetchText("/targets"))).toHaveLength(3);
  expect(await fetchText("/readyz")).toBe("ok\n");
});

test.for([
  { pins: ["x", "y", "z"], isTakenBack: false },
  { pins: [], isTakenBack: true },
])(
  "a reorganisation takes a recovery back only if none of its members has passed: $pins",
  async ({ pins, isTakenBack }) => {
    const { reverify } = await verifyBeforeRecovery(null, ...pins);
    await reverify([], () => false);
    const number = BigInt(recovered.recovery.block + reorganisationBlocks);
    read.mockResolvedValueOnce({ ...onChain, block: { ...onChain.block, number } });
    await reverify([], () => false);
    expect(vi.mocked(examine).mock.lastCall?.[1].cluster.recovery === undefined).toBe(isTakenBack);
  },
);

test("the next verification comes soon while a member fails, or the chain is lost", () => {
  const verdict = createVerdict("a", "b", "c");
  expect(chooseReverifyAfterMs(verdict)).toBeGreaterThan(retryMs);
  expect(chooseReverifyAfterMs(createVerdict("a", "b", null))).toBe(retryMs);
  expect(chooseReverifyAfterMs({ ...verdict, cluster: { ...onChain, isLastView: true } })).toBe(
    retryMs,
  );
});

const noQuote = missingEvidenceFindings("503");
const wrongCode = failed("measurements", "compose hash", { expected: "a", actual: "b" });
const unreadChain = asUnjudged(
  "chain",
  failed("chain of trust", "examination", { expected: "a", actual: "503" }),
);

test.for([
  { what: "have no quote", change: { findings: noQuote }, isOutage: true },
  { what: "cannot be looked up", change: { findings: [unreadChain] }, isOutage: true },
  { what: "are silent", change: { findings: noQuote, answers: false }, isOutage: false },
  { what: "are refused", change: { findings: [...noQuote, wrongCode] }, isOutage: false },
  { what: "are rejoining", change: {}, isOutage: false },
])(
  "clients are told of missing evidence if all members $what: $isOutage",
  async ({ change, isOutage }) => {
    const members = createVerdict().members.map((member) => ({ ...member, ...change }));
    vi.mocked(examine)
      .mockResolvedValueOnce(createVerdict("a", "b", "c"))
      .mockResolvedValue({ ...createVerdict(), members, presentedKeys: [] });
    const { reverify, findOutage } = await verifyMembers(options);
    await reverify([], () => false);
    expect(findOutage()).toBe(
      isOutage ? "connect forwards nothing, because no member can be verified: 503" : null,
    );
  },
);

test("endpoints that disagree are asked again until the timeout, but a fork is final", async () => {
  const dispute = new ChainError({ code: "chain.disputed", reason: "" }, "they disagree");
  const logs = { ...createVerdict().logs, forks: [{ beginning: noHash, index: 1, words: [] }] };
  vi.mocked(examine)
    .mockResolvedValueOnce({ ...createVerdict(), logs })
    .mockResolvedValue(createVerdict("a", "b", "c"));
  read.mockRejectedValueOnce(dispute);
  expect((await examineCluster({ ...options, timeoutMs: patienceMs })).verdict.logs).toEqual(logs);
  read.mockRejectedValueOnce(dispute);
  const rpc = [...options.rpc, "http://127.0.0.1:2"];
  await expect(examineCluster({ ...options, rpc, timeoutMs: 1 })).rejects.toThrow(
    "they disagree. Every --rpc must",
  );
});
