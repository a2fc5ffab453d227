import { expect, test } from "vitest";
import { mandate } from "../../../node/src/consensus/state/ids.ts";
import type { MemberRecord } from "../../../node/src/runtime/ports.ts";
import type { MembersResponse, StatusResponse } from "../../../scripts/verify/node.ts";
import { checkRoster, type NodeResponses } from "../../../scripts/verify/roster.ts";
import { addressForSlot } from "../../support/signedCheckpoints.ts";
import {
  createRecovery,
  membersResponse,
  onChain,
  records,
  statusResponse,
  stranger,
} from "./samples.ts";

const [record] = records as readonly [MemberRecord];
const toResponse = <Value>(value: Value) => ({ kind: "answer", value }) as const;
const none = { kind: "none", reason: "no answer in 10 ms" } as const;

function find(overrides: Partial<NodeResponses>, change: Partial<MemberRecord> = {}) {
  const responses = {
    status: toResponse(statusResponse(0)),
    members: toResponse(membersResponse()),
    ...overrides,
  };
  return checkRoster({ ...record, ...change }, responses, onChain);
}

const listFailures = (...args: Parameters<typeof find>) =>
  find(...args).filter(({ result }) => result === "failed");

test("a member whose view of the cluster matches the contract passes", () => {
  expect(find({}).map(({ check, result, actual }) => [check, result, actual])).toEqual([
    ["standing", "ok", "a member"],
    ["cluster", "ok", `contract ${onChain.contract} on chain ${onChain.chainId}`],
    ["mandate", "ok", "2"],
    ["leader", "ok", `${addressForSlot(1)} (slot 1)`],
    ["members", "ok", "3 in slots 0, 1, 5"],
  ]);
});

const wrongStatus: readonly (readonly [string, Partial<StatusResponse>])[] = [
  ["cluster", { chain: { id: 1, contract: onChain.contract, block: 9 } }],
  ["cluster", { chain: { id: onChain.chainId, contract: stranger, block: 9 } }],
  ["mandate", { mandate: 3 }],
  ["recovery", { recovery: { number: 1, isComplete: true } }],
  ["leader", { leader: { slot: 0, wallet: addressForSlot(0), endpoint: "http://10.0.0.1:8080" } }],
  ["leader", { leader: null }],
];
test.each(wrongStatus)(
  "a %s that differs from the contract's fails only that check",
  (check, change) => {
    const failures = listFailures({ status: toResponse(statusResponse(0, change)) });
    expect(failures.map((failure) => failure.check)).toEqual([check]);
  },
);

test.for([
  { what: "two elections", reported: 3, coldMandate: 0, failures: [] },
  { what: "the election after a cold start", reported: 4, coldMandate: 4, failures: [] },
  { what: "a cold start", reported: 3, coldMandate: 4, failures: ["mandate", "leader"] },
  { what: "the genesis", reported: 0, coldMandate: 0, failures: ["mandate", "leader"] },
  { what: "anything", reported: null, coldMandate: 0, failures: ["mandate", "leader"] },
])("a client finds $failures in a member that has not read $what", (example) => {
  const view = { ...onChain.view, mandate: mandate(5), coldMandate: mandate(example.coldMandate) };
  const responses = {
    status: toResponse(statusResponse(0, { mandate: example.reported, leader: null })),
    members: toResponse(membersResponse()),
  };
  const listFailedChecks = (acceptsUnreadElections: boolean) =>
    checkRoster(record, responses, { ...onChain, view }, null, { acceptsUnreadElections })
      .filter(({ result }) => result === "failed")
      .map(({ check }) => check);
  expect(listFailedChecks(true)).toEqual(example.failures);
  expect(listFailedChecks(false)).toEqual(["mandate", "leader"]);
});

test("a member that has not read an election must still have the contract's members", () => {
  const responses = {
    status: toResponse(statusResponse(0, { mandate: 1 })),
    members: toResponse(membersResponse().slice(1)),
  };
  const findings = checkRoster(record, responses, onChain, null, { acceptsUnreadElections: true });
  expect(findings.filter(({ result }) => result === "failed")).toMatchObject([
    { check: "members" },
  ]);
});

const altered = (change: Partial<MembersResponse[number]>): MembersResponse =>
  membersResponse().map((row) => (row.slot === 5 ? { ...row, ...change } : row));

test.each<readonly [string, MembersResponse, RegExp]>([
  ["another wallet", altered({ wallet: stranger }), new RegExp(`slot 5, token 6, ${stranger}`)],
  ["another endpoint", altered({ endpoint: "http://10.6.6.6" }), /, http:\/\/10\.6\.6\.6$/],
  ["another instance", altered({ instanceId: "99".repeat(20) }), /instance (99){20}, /],
  ["another token", altered({ tokenId: "7" }), /^slot 5, token 7, /],
  ["a missing member", membersResponse().slice(1), /^2 in slots 1, 5$/],
])("a roster with %s fails, and the difference is shown", (_what, rows, actual) => {
  const failures = listFailures({ members: toResponse(rows) });
  expect(failures.map(({ check }) => check)).toEqual(["members"]);
  expect(failures[0]?.actual).toMatch(actual);
});

test("a pending node does not count as a member", () => {
  const [waiting] = membersResponse().map((row) => ({ ...row, slot: 7, role: "pending" }));
  const rows = [...membersResponse(), ...(waiting === undefined ? [] : [waiting])];
  expect(listFailures({ members: toResponse(rows) })).toEqual([]);
});

test("a revoked member fails while it is on the roster, but a departing member passes", () => {
  expect(listFailures({}, { revoked: true })).toEqual([
    {
      group: "roster",
      check: "standing",
      result: "failed",
      expected: "a member",
      actual: "revoked by the owner",
    },
  ]);
  expect(listFailures({}, { departing: true })).toEqual([]);
});

test("checks that need a missing response fail or are skipped", () => {
  const findings = find({ status: none, members: none });
  expect(findings.map(({ check, result }) => `${check}: ${result}`)).toEqual([
    "standing: ok",
    "cluster: failed",
    "mandate: skipped",
    "leader: skipped",
    "members: failed",
  ]);
  expect(findings.at(-1)?.actual).toBe("no answer in 10 ms");
});

test.for([
  { recovery: { number: 2, isComplete: true }, result: "ok" },
  { recovery: { number: 2, isComplete: false }, result: "failed" },
  { recovery: { number: 1, isComplete: true }, result: "failed" },
  { recovery: undefined, result: "failed" },
])("after recovery 2, a member that reports $recovery is $result", ({ recovery, result }) => {
  const responses = { status: toResponse(statusResponse(0, { recovery })), members: none };
  const findings = checkRoster(record, responses, { ...onChain, recovery: createRecovery(2) });
  expect(findings.find(({ check }) => check === "recovery")?.result).toBe(result);
});

test("at a first contact, a member cannot escape the comparison by reporting a later block", () => {
  const chain = { ...statusResponse(0).chain, block: 1_000 };
  const status = toResponse(statusResponse(0, { mandate: 3, chain }));
  expect(listFailures({ status })).toMatchObject([{ check: "mandate" }]);
});

test.for([
  { what: "the verifier has only its last view", isLastView: true, block: 9, failures: [] },
  { what: "it has read a later block", isLastView: false, block: 10, failures: [] },
  { what: "it has read the same block", isLastView: false, block: 9, failures: ["mandate"] },
])(
  "a known member with a later mandate fails $failures if $what",
  ({ isLastView, block, failures }) => {
    const chain = { ...statusResponse(0).chain, block };
    const responses = {
      status: toResponse(statusResponse(0, { mandate: 3, chain })),
      members: toResponse(membersResponse()),
    };
    const cluster = isLastView ? { ...onChain, isLastView } : onChain;
    const lag = { isRecheck: true, acceptsUnreadElections: true };
    const findings = checkRoster(record, responses, cluster, null, lag);
    expect(findings.flatMap(({ check, result }) => (result === "failed" ? check : []))).toEqual(
      failures,
    );
  },
);
