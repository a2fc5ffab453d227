/**
 * Checks the certificates of a leader that the contract has not recorded yet, in the way that the contract will.
 *
 * Deadlines are not checked: a leader stays elected when its certificate expires, and the members sign it again.
 */
import { createVoteRecoverer } from "../../node/src/chain/signed/votes.ts";
import type { RecordedLeader } from "../../node/src/consensus/message.ts";
import { mandate } from "../../node/src/consensus/state/ids.ts";
import { quorumSize } from "../../node/src/consensus/state/quorum.ts";
import type { ClusterOnChain } from "./contract.ts";
import type { ElectionResponse } from "./node.ts";

export type CertifiedLeader =
  | ({ readonly kind: "elected" } & RecordedLeader)
  | { readonly kind: "invalid"; readonly reason: string };

/** @returns null if no certificate is newer than the contract's mandate */
export async function verifyElections(
  elections: readonly ElectionResponse[],
  cluster: ClusterOnChain,
): Promise<CertifiedLeader | null> {
  const { view } = cluster;
  const unrecorded = elections.filter((election) => election.mandate >= view.mandate);
  if (view.leader === null || unrecorded.length === 0) return null;
  let current: RecordedLeader = { mandate: view.mandate, leader: view.leader };
  for (const election of unrecorded) {
    const result = await verifyElection(election, current, cluster);
    if (result.kind === "invalid") return result;
    current = result;
  }
  return { kind: "elected", ...current };
}

async function verifyElection(
  election: ElectionResponse,
  deposed: RecordedLeader,
  cluster: ClusterOnChain,
): Promise<CertifiedLeader> {
  function invalid(problem: string): CertifiedLeader {
    return { kind: "invalid", reason: `the certificate of mandate ${election.mandate} ${problem}` };
  }
  if (election.mandate !== deposed.mandate || election.leader !== deposed.leader) {
    return invalid(`does not end mandate ${deposed.mandate} of ${deposed.leader}`);
  }
  const eligible = cluster.members.filter(({ revoked }) => !revoked);
  const successor = eligible.find(({ id }) => id === election.successor);
  if (successor === undefined) return invalid("elects a node that is revoked or not a member");
  const statement = {
    kind: "no-confidence",
    mandate: deposed.mandate,
    leader: deposed.leader,
    successorSlot: successor.slot,
    deadline: election.deadline,
  } as const;
  const recoverVoter = createVoteRecoverer(cluster);
  let voteCount = 0;
  for (const { id } of eligible) {
    const vote = election.signatures.find(({ member }) => member === id);
    if (vote !== undefined && (await recoverVoter(statement, vote.signature)) === id)
      voteCount += 1;
  }
  const quorum = quorumSize(cluster.members.length);
  if (voteCount < quorum)
    return invalid(`has ${voteCount} of the ${quorum} valid votes that it needs`);
  return { kind: "elected", mandate: mandate(deposed.mandate + 1), leader: successor.id };
}
