/** What the console's overview says about failures, quotes and changes of leader. */
import { expect, test } from "vitest";

type Line = { readonly tone: string | null; readonly text: string; readonly more?: string };
type Reports = ReadonlyMap<string, object>;

// The console is type-checked separately, with the browser's types.
const folder = "../../../node/src/console";
const { headline, warnings, summarizeAttestation, leaderChanges, slowestMember, withNames } = {
  ...(await import(`${folder}/headline.js`)),
  ...(await import(`${folder}/attestation.js`)),
  ...(await import(`${folder}/clusterState.js`)),
  ...(await import(`${folder}/names.js`)),
} as {
  headline(report: object, reports: Reports): Line;
  summarizeAttestation(wallet: string, report: object, reports: Reports): Line;
  warnings(report: object, reports?: Reports): readonly string[];
  leaderChanges(report: object): readonly object[];
  withNames(report: object): { readonly members: readonly { readonly name: string }[] };
  slowestMember(report: object): unknown;
};

const states = {
  L: { role: "leader", lastHeardMs: 0 },
  F: { role: "follower", lastHeardMs: 0 },
  R: { role: "recovering", lastHeardMs: 0 },
  x: { role: "follower", lastHeardMs: 9_000 },
} as const;
const walletOf = (number: number): string => `0x${String(number).repeat(40)}`;

/** The report of node1. @param letters one key of `states` for each member */
function reportOf(letters: string, status: object = {}, mandates: readonly object[] = []) {
  const members = [...letters].map((letter, at) => ({
    name: `node${at + 1}`,
    wallet: walletOf(at + 1),
    slot: letters.length - 1 - at,
    attestation: at === 0 ? "self" : "verified",
    attested: { tcbStatus: "UpToDate", agoMs: 0 },
    ...states[letter as keyof typeof states],
  }));
  const leader = members.find(({ role }) => role === "leader") ?? null;
  const quorum = Math.floor(members.length / 2) + 1;
  return withNames({
    status: { node: members[0], role: "follower", leader, quorum, chain: {}, ...status },
    health: { ok: leader !== null },
    members: members.toReversed(),
    mandates,
  });
}

test.each([
  ["L", "good", "node1 leads", ""],
  ["FLF", "good", "node2 leads", ""],
  ["FLx", "warn", "1 of 3 down: one more failure stops writes", "node2 leads"],
  ["FLR", "warn", "1 of 3 recovering: one more failure stops writes", "node2 leads"],
  ["FLFx", "warn", "1 of 4 down: one more failure stops writes", "node2 leads"],
  ["FLFFx", "warn", "1 of 5 down: 2 more failures stop writes", "node2 leads"],
  ["FLFxx", "warn", "2 of 5 down: one more failure stops writes", "node2 leads"],
  ["FLxxx", "warn", "This node cannot reach 3 of 5", "node2 leads"],
  ["Fx", "bad", "1 of 2 down: writes have stopped", "a quorum is 2 members"],
  ["Fxx", "bad", "2 of 3 down: writes have stopped", "a quorum is 2 members"],
  ["FFx", "bad", "No leader", "writes wait until one serves"],
  ["RRR", "bad", "No leader", "writes wait until one serves"],
])("the headline for members %s is %s: %s", (letters, tone, text, more) => {
  expect(headline(reportOf(letters), new Map())).toEqual({ tone, text, more });
});

test.each([
  ["intel", 2, "good", "verified, UpToDate"],
  ["other", 2, "warn", "simulated"],
  [undefined, 2, null, "accepted, root unknown"],
  ["intel", 1, null, "not checked"],
  ["other", 1, "warn", "simulated, not checked"],
])(
  "under the attestation root %s, the quote of node%i is shown as %s: %s",
  (attestationRoot, number, tone, text) => {
    const report = reportOf("FLF", { attestationRoot });
    expect(summarizeAttestation(walletOf(number), report, new Map())).toMatchObject({ tone, text });
  },
);

test("a member that lacks security updates is shown with a warning", () => {
  const report = reportOf("FLF", { attestationRoot: "intel" });
  const outOfDate = JSON.parse(JSON.stringify(report).replaceAll("UpToDate", "OutOfDate"));
  expect(summarizeAttestation(walletOf(2), outOfDate, new Map())).toMatchObject({
    tone: "warn",
    text: "verified, OutOfDate",
  });
});

test("the leader is never shown as behind", () => {
  const follower = { role: "follower", lagEntries: 1 };
  expect(slowestMember({ members: [{ role: "leader", lagEntries: 3 }, follower] })).toBe(follower);
});

test("members are sorted by name", () => {
  expect(reportOf("FLF").members.map(({ name }) => name)).toEqual(["node1", "node2", "node3"]);
});

test("a change of leader names its voters", () => {
  const change = { reason: "no-confidence", leaderName: "node7", voterNames: ["node10", "node7"] };
  expect(leaderChanges(reportOf("FLF", {}, [change]))).toMatchObject([
    { leaderName: "node7", how: "was voted in by node7 and node10" },
  ]);
});

test("the overview warns about a leader that is not recorded, and gives the reason", () => {
  const report = reportOf("FLF", {
    leader: { wallet: walletOf(2), recorded: false },
    unrecorded: { since: "2026-01-01T00:00:00.000Z", reason: "no block" },
    chain: { disagreeing: [] },
  });
  const more = "not recorded on the chain yet";
  expect(headline(report, new Map())).toEqual({ tone: "warn", text: "node2 leads", more });
  expect(warnings(report)).toEqual([expect.stringMatching(/^The leader has not .*: no block$/)]);
});

test("the overview warns about a suspended member", () => {
  const message = "The cluster has suspended node3";
  const report = reportOf("FLF", { suspended: [{ message }], chain: { disagreeing: [] } });
  expect(warnings(report)).toEqual([message]);
});

test("the overview names a service's failures at all members, also beside one of 0.6.0", () => {
  const earlier = reportOf("FLF", { chain: { disagreeing: [] } });
  const failing = (what: string) => ({
    ...earlier,
    serviceFailures: [{ service: "lots", what, count: 2 }],
  });
  const local = failing("GET /lots");
  const reports = new Map(
    [local, failing("the timer close"), earlier].map((each, at) => [walletOf(at + 1), each]),
  );
  expect(warnings(local, reports)).toEqual([
    "The service lots has failures: GET /lots (2 at node1), the timer close (2 at node2)",
  ]);
});

test("the headline blames the chain for a missing leader only if the node waits for it", () => {
  const chain = { problem: "refused" };
  const explain = (status: object) => headline(reportOf("FFx", status), new Map()).more;
  expect(explain({ chain })).toBe("writes wait until one serves");
  expect(explain({ chain, waitingFor: "the chain: a cold start needs it" })).toMatch(
    /needs the chain/,
  );
});
