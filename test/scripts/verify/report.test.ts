import { expect, test } from "vitest";
import { mandate, noHash } from "../../../node/src/consensus/state/ids.ts";
import { readRoot } from "../../../node/src/tee/quote/chainOfTrust.ts";
import { intelRoot } from "../../../node/src/tee/quote/intelRoot.ts";
import type { MemberVerdict, Verdict } from "../../../scripts/verify/examine.ts";
import { callerCheckName, failed, ok, skipped } from "../../../scripts/verify/finding.ts";
import type { VerifyOptions } from "../../../scripts/verify/options.ts";
import { withPublicUrl } from "../../../scripts/verify/publicUrl.ts";
import {
  formatRefusal,
  formatReport,
  isAccepted,
  isGenuine,
  type Report,
  reportToJson,
} from "../../../scripts/verify/report.ts";
import { addressForSlot } from "../../support/signedCheckpoints.ts";
import { createRecovery, onChain, records, slots } from "./samples.ts";

const passingFindings = [
  ok("chain of trust", "chain of trust", 'signed, up to "Intel SGX Root CA"'),
  ok("measurements", "event log, RTMR3", "ab".repeat(48)),
  ok("freshness", "nonce", "5a".repeat(32)),
  skipped("same log root", "contract's anchor", "it showed no checkpoint there"),
];
const failingFindings = [
  failed("chain of trust", "chain of trust", { expected: "a root", actual: "another" }),
  ...passingFindings.slice(1),
];
const rootName = "Intel SGX Root CA";

const passing = records.map(
  ({ slot, id, endpoint }): MemberVerdict => ({
    slot,
    wallet: id,
    endpoint,
    findings: passingFindings,
    answers: true,
    passes: true,
    pin: null,
    ownRoot: rootName,
  }),
);
const withFailures = (...failing: readonly number[]) =>
  passing.map((member) =>
    failing.includes(member.slot)
      ? { ...member, passes: false, findings: failingFindings }
      : member,
  );

function createReport(change: Partial<Verdict> = {}, quorumIsEnough = false): Report {
  const members = change.members ?? passing;
  return {
    verdict: {
      cluster: onChain,
      members,
      given: null,
      logs: { forks: [], common: null, laggards: [] },
      unrecordedLeader: null,
      presentedKeys: [],
      passing: members.filter(({ passes }) => passes).length,
      quorum: 2,
      ...change,
    },
    target: {
      endpoints: [{ name: "rpc 1 (10.0.0.9:8545)", call: () => Promise.reject(new Error()) }],
      contract: onChain.contract,
      pinned: true,
      nodeUrl: null,
      nodeNames: new Map(),
    },
    trust: {
      root: readRoot(Buffer.from(intelRoot)),
      rootIsIntels: true,
      osMeasurements: [],
    },
    quorumIsEnough,
    isVerbose: false,
  };
}

test("a cluster whose members all pass is verified", () => {
  const report = createReport();
  expect(isAccepted(report)).toBe(true);
  const lines = formatReport(report).split("\n");
  expect(lines).toContain(`token-2, leader: ${addressForSlot(1)} at http://10.0.0.2:8080: ok`);
  expect(lines.at(-1)).toBe("Verified: all 3 members pass.");
  expect(formatReport(report)).toMatch(
    /^root +"Intel SGX Root CA" \(SHA-256 44a0196b2b99f889b8e149e9/m,
  );
});

test("a passing member takes one line, and a failing member lists its failures", () => {
  const lines = formatReport(createReport({ members: withFailures(5) })).split("\n");
  const from = lines.findIndex((line) => line.startsWith("token-"));
  expect(lines.slice(from, -1)).toEqual([
    expect.stringMatching(/^token-1: .* ok$/),
    expect.stringMatching(/^token-2, leader: .* ok$/),
    expect.stringMatching(/^token-6: .* FAIL$/),
    "  chain of trust    FAIL  expected a root, got another",
    "",
  ]);
});

test("a silent gateway is named before the advice to recover", () => {
  const members = passing.map((member, index) => ({
    ...member,
    endpoint: `https://${"ab".repeat(20)}-8080s.${index === 0 ? "one" : "two"}.example`,
    ...(index === 0 ? {} : { answers: false, passes: false, findings: failingFindings }),
  }));
  const text = formatReport(createReport({ members }));
  expect(text).toContain("does not respond: are it and the gateway two.example running?");
  expect(text).toMatch(/behind the gateway two\.example\. .*\nIf .* lost for good/);
  expect(text).not.toContain("behind the gateway one");
});

test("an unreachable member shows the reason, and no checks", () => {
  const none = { expected: "a response to GET /attestation", actual: "/attestation: refused" };
  const findings = [failed("chain of trust", "attestation", none)];
  const members = passing.map((member) =>
    member.slot === 5 ? { ...member, answers: false, passes: false, findings } : member,
  );
  const lines = formatReport(createReport({ members })).split("\n");
  expect(lines.slice(-3)).toEqual([
    "  does not respond: is it running? (/attestation: refused)",
    "",
    "NOT verified: 2 of 3 members pass; token-6 does not respond.",
  ]);
});

test("members are shown by the names of their tokens", () => {
  const { target, ...report } = createReport({ members: withFailures(5) });
  const nodeNames = new Map([
    [addressForSlot(1), "node3"],
    [addressForSlot(5), "node1"],
  ]);
  const named = { ...report, target: { ...target, nodeNames } };
  expect(formatReport(named)).toMatch(/^token-1: .*^node3, leader: .*^node1: /ms);
  expect(formatReport(named)).toMatch(/; node1 fails at chain of trust\.$/);
  expect(reportToJson(named)).toMatchObject({
    members: [{ node: null }, { node: "node3" }, { node: "node1" }],
  });
});

test("a verbose table shows details where they are useful", () => {
  const table = formatReport({ ...createReport({ members: withFailures(5) }), isVerbose: true });
  expect(table).toMatch(/^ {2}measurements {4}event log, RTMR3 +ok$/m);
  expect(table).toMatch(/^ {2}freshness {7}nonce +ok +(5a){32}$/m);
  expect(table).toMatch(
    /^ {2}same log root {3}contract's anchor +skipped +it showed no checkpoint/m,
  );
  expect(table).toMatch(/^ {2}chain of trust +FAIL +expected a root, got another$/m);
});

test("one failing member fails the cluster, unless --quorum is given", () => {
  const members = withFailures(5);
  const failure = "2 of 3 members pass; token-6 fails at chain of trust.";
  expect(isAccepted(createReport({ members }))).toBe(false);
  expect(formatReport(createReport({ members }))).toMatch(new RegExp(`NOT verified: ${failure}$`));
  expect(isAccepted(createReport({ members }, true))).toBe(true);
  expect(formatReport(createReport({ members }, true))).toMatch(
    new RegExp(`\\nVerified by a quorum of 2: ${failure}$`),
  );
  expect(isAccepted(createReport({ members: withFailures(0, 5) }, true))).toBe(false);
});

test("a fork fails the cluster, even with --quorum", () => {
  const signedCheckpoint = (root: string) => ({
    wallet: addressForSlot(5),
    checkpoint: { beginning: "be", index: 9, logRoot: root, stateHash: "55" },
    signature: `0xsigned${root}`,
  });
  const forks = [
    { beginning: "be", index: 9, words: [signedCheckpoint("aa"), signedCheckpoint("bb")] },
  ];
  const report = createReport({ logs: { forks, common: null, laggards: [] } as never }, true);
  expect(isAccepted(report)).toBe(false);
  const table = formatReport(report);
  expect(table).toContain(
    "Two logs: different checkpoints were signed at index 9 of beginning be.",
  );
  for (const root of ["aa", "bb"]) {
    expect(table).toContain(`${addressForSlot(5)} signed root ${root}, state 55: 0xsigned${root}`);
  }
  expect(table).toMatch(/NOT verified: 3 of 3 members pass; two logs were signed\.$/);
});

test("a cluster before mandate 1, or without members, is not verified", () => {
  const cluster = { ...onChain, view: { ...onChain.view, mandate: mandate(0) } };
  expect(isAccepted(createReport({ cluster }))).toBe(false);
  expect(formatReport(createReport({ cluster }))).toMatch(
    /; the contract's mandate 1 has not begun\.$/,
  );
  expect(isAccepted(createReport({ members: [] }))).toBe(false);
});

test("the node given by URL must pass, even if all members pass", () => {
  const endpoint = "http://elsewhere:8080";
  const reason = "it answers for a stranger";
  const unknown = createReport({ given: { endpoint, reason } }, true);
  expect(isAccepted(unknown)).toBe(false);
  expect(formatReport(unknown)).toContain(`given: ${endpoint}: FAIL, ${reason}`);
  const [member] = passing;
  if (member === undefined) expect.unreachable();
  const known = createReport({ given: { ...member, endpoint } });
  expect(isAccepted(known)).toBe(true);
  expect(formatReport(known)).toContain(
    `given, not the endpoint that the contract lists, token-1: ${addressForSlot(0)} at ${endpoint}: ok`,
  );
  const failing = createReport({
    given: { ...member, endpoint, passes: false, findings: failingFindings },
  });
  expect(isAccepted(failing)).toBe(false);
  expect(formatReport(failing)).toMatch(
    /NOT verified: 3 of 3 members pass; given: http:\/\/elsewhere:8080\.$/,
  );
});

test("pinning a TLS key is suggested only for a passing member of a verified cluster", () => {
  const members = passing.map((member) => ({ ...member, pin: `sha256//${member.slot}` }));
  const report = createReport({ members });
  expect(formatReport(report)).toContain(
    "  curl -k --pinnedpubkey 'sha256//0' http://10.0.0.1:8080/st",
  );
  const unpinned = { ...report, target: { ...report.target, pinned: false } };
  expect(formatReport(unpinned)).not.toContain("--pinnedpubkey");
  const failing = members.map((member, at) => ({ ...member, passes: at > 0 }));
  expect(formatReport(createReport({ members: failing }))).not.toContain("--pinnedpubkey");
  expect(formatReport(createReport({ members: failing }, true))).toContain("'sha256//1'");
});

test("a cluster is not verified against a contract address that only the node itself reports", () => {
  const nodeUrl = "http://10.0.0.1:8080";
  for (const members of [passing, withFailures(5)]) {
    const { target, ...report } = createReport({ members }, true);
    const unpinned = { ...report, target: { ...target, pinned: false, nodeUrl } };
    expect(isAccepted(unpinned)).toBe(false);
    expect(reportToJson(unpinned)).toMatchObject({ verified: false });
    expect(formatReport(unpinned)).toMatch(
      /\nNOT verified: .* members pass.*, for the contract that http:\/\/10\.0\.0\.1:8080 names\. To verify against that contract: --contract 0x(5f){20}$/,
    );
  }
});

test("the report shows an unpinned contract, a root that is not Intel's, and lagging members", () => {
  const { target, trust, ...report } = createReport({
    members: passing.map((member) => ({ ...member, ownRoot: "Simulated SGX Root CA" })),
    logs: { forks: [], common: null, laggards: [addressForSlot(5)] },
  });
  const table = formatReport({
    ...report,
    target: { ...target, pinned: false, nodeUrl: "http://10.0.0.1:8080" },
    trust,
  });
  expect(table).toMatch(
    /^contract +0x(5f){20} on chain 31337, as http:\/\/10\.0\.0\.1:8080 names it: not/m,
  );
  expect(table).toMatch(
    /^Quotes lead to the root "Simulated SGX Root CA"\. If you mean to .* --root dev/m,
  );
  expect(table).toContain("Behind the others' checkpoints: token-6.");
  const owned = formatReport({ ...report, target, trust: { ...trust, rootIsIntels: false } });
  expect(owned).toMatch(
    /^root +"Intel SGX Root CA": not Intel's, only as trustworthy as its source/m,
  );
});

test("the one-line summary of a failed verification also explains how to trust another root certificate", () => {
  const members = withFailures(0, 1, 5);
  expect(formatRefusal(createReport({ members }))).toMatch(/^NOT verified: 0 of 3 [^.]*\.$/);
  const simulated = members.map((member) => ({ ...member, ownRoot: "Simulated SGX Root CA" }));
  expect(formatRefusal(createReport({ members: simulated }))).toMatch(
    /^NOT verified: 0 of 3 .* Quotes lead to the root "Simulated SGX Root CA"\. .* --root dev/,
  );
});

test("the report has one example curl command, which pins the TLS key of a verified member", () => {
  expect(formatReport(createReport())).not.toContain("--pinnedpubkey");
  const pinned = passing.map((member) => ({
    ...member,
    pin: member.slot === 0 ? null : `sha256//${member.slot}`,
  }));
  const table = formatReport(createReport({ members: pinned }));
  expect(table.match(/^ {2}curl .*/gm)).toEqual([
    "  curl -k --pinnedpubkey 'sha256//1' http://10.0.0.2:8080/status",
  ]);
  expect(table).toContain("any member, pin all: 'sha256//1;sha256//5'");
});

test("the suggested curl command contains nothing of a registered endpoint's path", () => {
  const endpoint = "https://10.0.0.1/$(reboot);reboot";
  const members = passing.map((member) => ({ ...member, endpoint, pin: "sha256//0" }));
  expect(formatReport(createReport({ members })).match(/^ {2}curl .*/gm)).toEqual([
    "  curl -k --pinnedpubkey 'sha256//0' https://10.0.0.1/status",
  ]);
});

test("the JSON output contains the whole verification result", () => {
  const document = JSON.parse(
    JSON.stringify(reportToJson(createReport({ members: withFailures(1) }))),
  );
  expect(document).toMatchObject({
    verified: false,
    summary: "NOT verified: 2 of 3 members pass; token-2 fails at chain of trust.",
    contract: { address: onChain.contract, chainId: 31_337, pinned: true, block: { number: 9 } },
    root: { subject: expect.stringContaining(`CN=${rootName}`), isIntels: true },
    mandate: 2,
    leader: addressForSlot(1),
    passing: 2,
    quorum: 2,
    forks: [],
  });
  expect(document.members.map(({ slot }: { slot: number }) => slot)).toEqual([...slots]);
  expect(document.members[1].findings[0]).toEqual({
    group: "chain of trust",
    check: "chain of trust",
    result: "failed",
    expected: "a root",
    actual: "another",
  });
});

test("a report names a leader that is not recorded yet, and keeps the contract's leader in its JSON", () => {
  const unrecordedLeader = { mandate: mandate(3), leader: addressForSlot(0) };
  const report = createReport({ unrecordedLeader });
  expect(formatReport(report)).toContain("token-1, leader: ");
  expect(formatReport(report)).toContain("The leader token-1 is not recorded on the chain yet.");
  expect(reportToJson(report)).toMatchObject({ leader: addressForSlot(1), unrecordedLeader });
});

test("a member that only --compose-hash refuses is reported with its hash", () => {
  const findings = [failed("measurements", callerCheckName, { expected: "ab", actual: "cd" })];
  const members = passing.map((member) => ({ ...member, passes: false, findings }));
  const problem = "runs the compose hash cd, which no --compose-hash names";
  expect(formatRefusal(createReport({ members }))).toContain(problem);
});

const audit = {
  facts: null,
  summary: [],
  warnings: [{ topic: "owner", found: "a", remedy: "b" }],
} as const;
const minDelay = { seconds: 1, acknowledged: [], failures: [] };

test.each<readonly [string, Partial<Report>, boolean]>([
  ["a warning", { audit }, true],
  ["a warning under --strict", { audit, isStrict: true }, false],
  ["no warning under --strict", { audit: { ...audit, warnings: [] }, isStrict: true }, true],
  ["a delay that is long enough", { minDelay }, true],
  ["a failure of --min-delay", { minDelay: { ...minDelay, failures: ["too short"] } }, false],
])("a sound cluster with %s", (_, change, isVerified) => {
  const report = { ...createReport(), ...change };
  expect(isAccepted(report)).toBe(isVerified);
  expect(formatReport(report).split("\n").at(-1)?.startsWith("Verified")).toBe(isVerified);
});

test("a fatal weakness fails a sound cluster, and the owner is told how to take a backup", () => {
  const warnings = [
    { topic: "OS image", found: "it is weak", remedy: "b", isFatal: true },
  ] as const;
  const members = passing.map((member) => ({ ...member, pin: "sha256//key" }));
  const report = { ...createReport({ members }), audit: { ...audit, warnings } };
  expect([isAccepted(report), isGenuine(report)]).toEqual([false, true]);
  expect(formatReport(report)).toMatch(
    /^error: OS image: .*backup FILE --user root --url .* --pin .*\nNOT verified: all 3 members pass, but it is weak\.$/ms,
  );
});

test("a command with root's password is suggested only for a survivor of the caller's own cluster", () => {
  const findings = [ok("channel", "TLS key", "sha256//key")];
  const survivors = passing.map((member) => ({ ...member, passes: false, findings }));
  const report = createReport({ members: survivors });
  const forks = [{ beginning: noHash, index: 1, words: [] }];
  const suggestsBackup = (each: Report) => formatReport(each).includes("--last-signed");
  expect(suggestsBackup(report)).toBe(true);
  const others = [
    { ...report, target: { ...report.target, pinned: false } },
    createReport({ members: survivors, passing: 2 }),
    createReport({ members: survivors, logs: { ...report.verdict.logs, forks } }),
    createReport({ members: withFailures(...slots) }),
    ...["https://a'b.example", "no URL"].map((endpoint) =>
      createReport({ members: survivors.map((member) => ({ ...member, endpoint })) }),
    ),
  ];
  expect(others.map(suggestsBackup)).not.toContain(true);
});

test("a recovery is suggested only once the members of a cluster that has started are silent", () => {
  const failing = withFailures(...slots);
  const silent = failing.map((member) => ({ ...member, answers: false }));
  const cluster = { ...onChain, view: { ...onChain.view, mandate: mandate(0) } };
  const verdicts = [{ members: silent }, { members: failing }, { members: silent, cluster }];
  expect(verdicts.map((each) => formatReport(createReport(each)).includes("--recover"))).toEqual([
    true,
    false,
    false,
  ]);
});

test.for([
  { view: { mandate: mandate(0) }, results: [], state: "3 of its 3 new members have registered" },
  { view: {}, results: ["failed", "failed"], state: "its backup is not restored yet" },
  { view: {}, results: ["failed", "ok"], state: null },
  { view: {}, results: [], state: null },
  {
    view: { anchor: { beginning: noHash, index: 1, logRoot: noHash } },
    results: ["failed"],
    state: null,
  },
] as const)(
  "a recovery with the view $view and the checks $results is unfinished: $state",
  ({ view, results, state }) => {
    const findings = [
      ...passingFindings,
      ...results.map((result) => ({ ...ok("roster", "recovery", ""), result })),
    ];
    const members = passing.map((member) => ({ ...member, findings, passes: false }));
    const cluster = { ...onChain, recovery: createRecovery(1), view: { ...onChain.view, ...view } };
    const text = formatReport(createReport({ members, cluster }));
    expect(text.includes("If the recovery has stopped")).toBe(state !== null);
    if (state !== null) expect(text).toContain(state);
  },
);

const appId = onChain.contract.slice(2);
const getInstanceId = (slot: number) => `${slot}`.repeat(40);

/** The last member fails, and has a gateway of its own. */
function verifyPublicUrl(target: string, { contract }: Partial<VerifyOptions> = onChain) {
  const members = passing.map((member, index) => ({
    ...member,
    endpoint: `https://${getInstanceId(index)}-8080s.${index < 2 ? "one" : "two"}.example`,
    passes: index < 2,
  }));
  return withPublicUrl({ target, contract } as VerifyOptions, async (options) => {
    expect(options.target).toBe(contract);
    return createReport({ members }, true);
  });
}

test.each([`https://${appId}.one.example`, `https://${getInstanceId(1)}.one.example/seats`])(
  "the public URL %s passes with the members, and the report says what it cannot prove",
  async (url) => {
    const report = await verifyPublicUrl(url);
    expect(isAccepted(report)).toBe(true);
    expect(formatReport(report)).toContain("The URL itself proves nothing");
    await expect(verifyPublicUrl(url, {})).rejects.toThrow("expected --contract");
  },
);

test.each([
  ["another app", `https://${"9".repeat(40)}.one.example`],
  ["another domain", `https://${appId}.one.example.net`],
  ["another port", `https://${appId}.one.example:8443`],
  ["a member that fails", `https://${getInstanceId(2)}.two.example`],
])("a public URL of %s does not pass", async (_, url) => {
  const report = await verifyPublicUrl(url);
  expect(isAccepted(report)).toBe(false);
  expect(formatReport(report)).toContain(`given: ${url}: FAIL, it is not a public URL`);
});
