/**
 * Checks whether the boot key in a member's quote is the member's current one. That is the key on the contract, until a
 * log entry names another key for the member (protocol.md, 3.3).
 *
 * A receipt proves that an entry names the quoted key. Nothing can prove that no later entry names another key, so the
 * members are asked about that, and have to agree.
 */
import { type BootKey, type MemberId, suspendedBoot } from "../../node/src/consensus/state/ids.ts";
import { quorumSize } from "../../node/src/consensus/state/quorum.ts";
import type { MemberRecord } from "../../node/src/runtime/ports.ts";
import type { ClusterOnChain } from "./contract.ts";
import { type Finding, failed, ok, skipped } from "./finding.ts";
import type { Fetched, logPageSchema, MembersResponse } from "./node.ts";
import { type SavedRoster, toSavedRoster } from "./receipts/roster.ts";
import { verifyReceipt } from "./receipts/verify.ts";

export type LogClient = {
  readonly log: (from: number, limit: number) => Promise<Fetched<LogPage>>;
  /** The response's body. */
  readonly receipt: (index: number) => Promise<Fetched<unknown>>;
};
type LogPage = ReturnType<typeof logPageSchema.parse>;

export type BootKeyCheck = {
  readonly member: MemberRecord;
  readonly quoted: BootKey;
  readonly cluster: ClusterOnChain;
  /** Each member's response to `GET /members`. */
  readonly rosters: readonly MembersResponse[];
  /** The member's own commit index, where the search begins. */
  readonly lastIndex: number;
  /** null leaves out the search for a receipt, which reads much of the log, and never makes the check fail. */
  readonly node: LogClient | null;
};

const name = "boot key";

export async function checkBootKey(input: BootKeyCheck): Promise<Finding> {
  const { member, quoted, cluster, rosters, node } = input;
  // Each responding member counts once, however many rows it returns. Rows of pending members have nothing to compare.
  const reportedRows = rosters.flatMap((rows) => {
    const row = rows.find(({ wallet, role }) => wallet === member.id && role !== "pending");
    return row === undefined ? [] : [row];
  });
  const agreeing = reportedRows.filter(({ bootKey }) => bootKey === quoted).length;
  const agreement = `${agreeing} of ${reportedRows.length} responding members agree`;
  if (agreeing < quorumSize(cluster.members.length)) {
    if (reportedRows.filter(({ bootKey }) => bootKey === suspendedBoot).length > agreeing) {
      const actual = "the others report that it is suspended; it rejoins once it reaches them";
      return failed("roster", name, { expected: "a boot that has rejoined", actual });
    }
    const otherKeys = [...new Set(reportedRows.map(({ bootKey }) => bootKey))].filter(
      (key) => key !== quoted,
    );
    const expected = otherKeys[0] ?? `one that ${quorumSize(cluster.members.length)} members name`;
    return failed("roster", name, { expected, actual: `${quoted}; ${agreement}` });
  }
  if (member.bootKey === quoted) return ok("roster", name, `the contract's; ${agreement}`);
  const entry = node === null ? "the log was not searched" : await proveRejoin(input, node);
  if (typeof entry === "string")
    return skipped("roster", name, `not proven: ${entry}; ${agreement}`);
  const { index, signers } = entry;
  const proven = `named by entry ${index}, whose receipt ${signers} members signed`;
  return ok("roster", name, `${proven}; ${agreement}`);
}

type RejoinProof = { readonly index: number; readonly signers: number };

async function proveRejoin(input: BootKeyCheck, node: LogClient): Promise<RejoinProof | string> {
  const { member, quoted, cluster } = input;
  const index = await findRejoinIndex(input, node);
  if (typeof index === "string") return index;
  const receipt = await node.receipt(index);
  if (receipt.kind === "none") return receipt.reason;
  const verdict = await verifyReceipt(JSON.stringify(receipt.value), clusterToRoster(cluster));
  const failures = verdict.steps.filter(({ result }) => result === "failed");
  if (failures.length > 0) {
    return `the receipt of entry ${index} fails at ${failures.map(({ step }) => step).join(", ")}`;
  }
  const body = verdict.entry?.body;
  const matchesBoot =
    body?.kind === "rejoin" && body.member === member.id && body.bootKey === quoted;
  if (!matchesBoot || verdict.entry?.index !== index) return `entry ${index} names another boot`;
  return { index, signers: verdict.certified?.signatures.length ?? 0 };
}

const pageLength = 1_000;
const pagesMax = 30;

/** The log entries that the node returns are only a hint at the index. The proof is the receipt. */
async function findRejoinIndex(input: BootKeyCheck, node: LogClient): Promise<number | string> {
  const { member, quoted, lastIndex } = input;
  let to = lastIndex;
  for (let page = 0; page < pagesMax && to > 0; page += 1) {
    const from = Math.max(1, to - pageLength + 1);
    const response = await node.log(from, to - from + 1);
    if (response.kind === "none") return response.reason;
    const { entries, firstIndex } = response.value;
    const rejoinEntry = entries.findLast((entry) => isRejoin(entry, member.id, quoted));
    if (rejoinEntry !== undefined) return rejoinEntry.index;
    if (from <= firstIndex) return `no entry from ${firstIndex} on names it`;
    to = from - 1;
  }
  return `none of the last ${pagesMax * pageLength} entries names it`;
}

function isRejoin(
  { kind, content }: LogPage["entries"][number],
  member: MemberId,
  quoted: BootKey,
): boolean {
  if (kind !== "rejoin" || typeof content !== "object" || content === null) return false;
  return (
    "member" in content &&
    content.member === member &&
    "bootKey" in content &&
    content.bootKey === quoted
  );
}

function clusterToRoster({ block, view, members, ...contract }: ClusterOnChain): SavedRoster {
  return toSavedRoster({
    chainId: contract.chainId,
    contract: contract.contract as `0x${string}`,
    contractVersion: contract.contractVersion,
    block: { number: Number(block.number), hash: block.hash },
    mandate: view.mandate,
    beginnings: view.beginnings.map((beginning) => `0x${beginning}` as const),
    members: members.map(({ slot, id, revoked }) => ({
      slot,
      wallet: id as `0x${string}`,
      revoked,
    })),
  });
}
