/** Compares a member's reports on itself and others with the contract. */
import type { MemberRecord } from "../../node/src/runtime/ports.ts";
import { check } from "../../node/src/tee/check.ts";
import type { ClusterOnChain } from "./contract.ts";
import type { CertifiedLeader } from "./elections.ts";
import { asUnjudged, type Finding, failed, ok, skipped, toFinding } from "./finding.ts";
import type { Fetched, MembersResponse, StatusResponse } from "./node.ts";
import { checkRecovery } from "./recoveries/completion.ts";

export type NodeResponses = {
  readonly status: Fetched<StatusResponse>;
  readonly members: Fetched<MembersResponse>;
};

/** Which side may be behind. By default, a member must report what the contract says. */
export type Lag = {
  /** Whether the verifier has accepted the cluster before, and so goes on while its endpoints are stuck. */
  readonly isRecheck?: boolean | undefined;
  /** Whether a member passes that has not read the contract's latest elections. */
  readonly acceptsUnreadElections?: boolean | undefined;
};

/**
 * A report that differs from the contract says nothing against the member, because either side may be behind.
 *
 * @param certified the result of verifying the certificates in the member's status, if it has any
 */
export function checkRoster(
  member: MemberRecord,
  reported: NodeResponses,
  cluster: ClusterOnChain,
  certified: CertifiedLeader | null = null,
  { isRecheck = false, acceptsUnreadElections = false }: Lag = {},
): readonly Finding[] {
  const findings = [
    ...checkStatus(reported.status, cluster, certified),
    checkMemberList(reported.members, cluster),
  ].map((finding) => asUnjudged("members", finding));
  const all = [checkStanding(member), ...findings];
  const status = reported.status.kind === "answer" ? reported.status.value : null;
  // The contract may have recorded elections and changes of members since the verifier has read it.
  if (cluster.isLastView || (isRecheck && (status?.chain.block ?? 0) > cluster.block.number))
    return skipChecks(all, ["mandate", "leader", "members"], "the chain cannot be read");
  if (acceptsUnreadElections && lacksOnlyElections(status?.mandate ?? 0, cluster))
    return skipChecks(all, ["mandate", "leader"], "it has not read the last election");
  return all;
}

/**
 * Members whose endpoints are no quorum can still get their votes recorded, and go on serving. An election continues the
 * same log, but a cold start begins another, so a member that has missed one may belong to a former cluster.
 */
function lacksOnlyElections(reportedMandate: number, { view }: ClusterOnChain): boolean {
  const firstMandateOfLog = Math.max(1, view.coldMandate);
  return reportedMandate >= firstMandateOfLog && reportedMandate < view.mandate;
}

function skipChecks(
  findings: readonly Finding[],
  checks: readonly string[],
  reason: string,
): readonly Finding[] {
  return findings.map((finding) =>
    checks.includes(finding.check) ? skipped("roster", finding.check, reason) : finding,
  );
}

export function checkStanding({ revoked, departing }: MemberRecord): Finding {
  const actual = revoked ? "revoked by the owner" : departing ? "a member, leaving" : "a member";
  return toFinding("roster", { name: "standing", ok: !revoked, expected: "a member", actual });
}

function checkStatus(
  status: Fetched<StatusResponse>,
  cluster: ClusterOnChain,
  certified: CertifiedLeader | null,
): readonly Finding[] {
  const { chainId, contract, view } = cluster;
  if (status.kind === "none") {
    const { reason } = status;
    return [
      failed("roster", "cluster", { expected: "a response", actual: reason }),
      ...["mandate", "leader"].map((name) => skipped("roster", name, reason)),
    ];
  }
  const { chain, mandate, leader } = status.value;
  const checks = [
    check(
      "cluster",
      `contract ${contract} on chain ${chainId}`,
      `contract ${chain.contract?.toLowerCase()} on chain ${chain.id}`,
    ),
    check("mandate", `${view.mandate}`, `${mandate}`),
  ];
  return [
    ...checks.map((statusCheck) => toFinding("roster", statusCheck)),
    checkLeader(leader, cluster, certified),
    ...checkRecovery(status.value, cluster),
  ];
}

/** The leader must be the one that the contract names, or the one that valid certificates elect after it. */
function checkLeader(
  leader: StatusResponse["leader"],
  { view, members }: ClusterOnChain,
  certified: CertifiedLeader | null,
): Finding {
  function formatMember(wallet: string | null): string {
    const member = members.find(({ id }) => id === wallet);
    return member === undefined ? "none" : formatLeader(member.slot, member.id);
  }
  const actual = leader === null ? "none known" : formatLeader(leader.slot, leader.wallet);
  if (certified?.kind === "elected" && actual === formatMember(certified.leader)) {
    return ok("roster", "leader", `${actual}, by its certificate: not recorded on the chain yet`);
  }
  const expected = formatMember(view.leader);
  const note = certified?.kind === "invalid" && actual !== expected ? `; ${certified.reason}` : "";
  return toFinding("roster", check("leader", expected, `${actual}${note}`));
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
