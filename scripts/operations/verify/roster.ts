/** Compares a member's reports on itself and others with the contract. */
import type { MemberRecord } from "../../../node/src/runtime/ports.ts";
import { check } from "../../../node/src/tee/check.ts";
import type { ClusterOnChain } from "./contract.ts";
import { type Finding, failed, skipped, toFinding } from "./finding.ts";
import type { Fetched, MembersResponse, StatusResponse } from "./node.ts";

export type NodeResponses = {
  readonly status: Fetched<StatusResponse>;
  readonly members: Fetched<MembersResponse>;
};

export function checkRoster(
  member: MemberRecord,
  reported: NodeResponses,
  cluster: ClusterOnChain,
): readonly Finding[] {
  return [
    checkStanding(member),
    ...checkStatus(reported.status, cluster),
    checkMemberList(reported.members, cluster),
  ];
}

function checkStanding({ revoked, departing }: MemberRecord): Finding {
  const actual = revoked ? "revoked by the owner" : departing ? "a member, leaving" : "a member";
  return toFinding("roster", { name: "standing", ok: !revoked, expected: "a member", actual });
}

function checkStatus(
  status: Fetched<StatusResponse>,
  { chainId, contract, view, members }: ClusterOnChain,
): readonly Finding[] {
  if (status.kind === "none") {
    const { reason } = status;
    return [
      failed("roster", "cluster", { expected: "a response", actual: reason }),
      ...["mandate", "leader"].map((name) => skipped("roster", name, reason)),
    ];
  }
  const { chain, mandate, leader } = status.value;
  const expected = members.find(({ id }) => id === view.leader);
  return [
    check(
      "cluster",
      `contract ${contract} on chain ${chainId}`,
      `contract ${chain.contract?.toLowerCase()} on chain ${chain.id}`,
    ),
    check("mandate", `${view.mandate}`, `${mandate}`),
    check(
      "leader",
      expected === undefined ? "none" : formatLeader(expected.slot, expected.id),
      leader === null ? "none known" : formatLeader(leader.slot, leader.wallet),
    ),
  ].map((statusCheck) => toFinding("roster", statusCheck));
}

const formatLeader = (slot: number, wallet: string): string => `${wallet} (slot ${slot})`;

function checkMemberList(response: Fetched<MembersResponse>, { members }: ClusterOnChain): Finding {
  const name = "members";
  if (response.kind === "none") {
    return failed("roster", name, { expected: "a response", actual: response.reason });
  }
  const rows = response.value.filter(({ role }) => role !== "pending");
  const expected = members.map(({ slot, tokenId, id, instanceId, endpoint }) =>
    formatRow({ slot, tokenId: tokenId.toString(), wallet: id, instanceId, endpoint }),
  );
  const actual = rows.map(formatRow);
  const firstMismatchIndex =
    expected.length === actual.length
      ? expected.findIndex((row, index) => row !== actual[index])
      : -1;
  if (firstMismatchIndex >= 0) {
    const mismatch = {
      expected: expected[firstMismatchIndex] ?? "",
      actual: actual[firstMismatchIndex] ?? "",
    };
    return failed("roster", name, mismatch);
  }
  return toFinding("roster", check(name, formatCount(expected), formatCount(actual)));
}

function formatCount(rows: readonly string[]): string {
  return `${rows.length} in slots ${rows.map((row) => /^slot (\d+)/.exec(row)?.[1]).join(", ")}`;
}

type Row = Omit<MembersResponse[number], "bootKey" | "role">;

function formatRow({ slot, tokenId, wallet, instanceId, endpoint }: Row): string {
  return `slot ${slot}, token ${tokenId}, ${wallet}, instance ${instanceId}, ${endpoint}`;
}
