/** Runs one round of all checks on all members. */

import { z } from "zod";
import { createCheckpointSignerRecoverer } from "../../node/src/chain/signed/checkpointTypedData.ts";
import type { RecordedLeader } from "../../node/src/consensus/message.ts";
import type { BootKey, MemberId } from "../../node/src/consensus/state/ids.ts";
import { quorumSize } from "../../node/src/consensus/state/quorum.ts";
import { describeError } from "../lib/failure.ts";
import { checkBootKey, type LogClient } from "./bootKey.ts";
import { checkChannel, formatPin } from "./channel.ts";
import type { ClusterOnChain } from "./contract.ts";
import { type CertifiedLeader, verifyElections } from "./elections.ts";
import { type Appraisal, appraise, missingEvidenceFindings } from "./evidence.ts";
import type { AttestationPolicy } from "./evidenceTypes.ts";
import { asUnjudged, type Finding, failed, hasFailed, skipped } from "./finding.ts";
import {
  compareLogs,
  type LogComparison,
  type MemberCheckpoint,
  verifyCheckpointSignatures,
} from "./logRoot.ts";
import { type AttestationResponse, logPageSchema } from "./node.ts";
import type { ClusterResponses, MemberResponses } from "./queryMembers.ts";
import { checkRoster, checkStanding } from "./roster.ts";

export type MemberVerdict = {
  readonly slot: number;
  readonly wallet: MemberId;
  /** The URL at which it was asked. */
  readonly endpoint: string;
  /** False: the member did not respond at all, so nothing could be checked. */
  readonly answers: boolean;
  readonly passes: boolean;
  readonly findings: readonly Finding[];
  /** The TLS key that clients may pin, in curl's format; null if the member fails verification or has no such key. */
  readonly pin: string | null;
  /** The name of the root certificate in the quote's certificate chain; null if the chain could not be read. */
  readonly ownRoot: string | null;
};

export type Verdict = {
  readonly cluster: ClusterOnChain;
  readonly members: readonly MemberVerdict[];
  /** The verdict on the given node, if the contract does not list its URL. */
  readonly given: MemberVerdict | { readonly endpoint: string; readonly reason: string } | null;
  readonly logs: Pick<LogComparison, "forks" | "common" | "laggards">;
  /** The newest leader that a passing member has valid certificates for; null if the contract is not behind. */
  readonly unrecordedLeader: RecordedLeader | null;
  /** The TLS keys with which the listed members have responded. They are not verified, so never pin them. */
  readonly presentedKeys: readonly string[];
  readonly passing: number;
  readonly quorum: number;
};

export type Examination = {
  readonly attestationPolicy: AttestationPolicy;
  readonly cluster: ClusterOnChain;
  readonly nodeUrl: string | null;
  readonly acceptsUnreadElections?: boolean;
  /** The signed checkpoints that were collected in earlier rounds. `examine` appends the checkpoints of this round. */
  readonly signedCheckpoints: MemberCheckpoint[];
};

export async function examine(
  { listedMembers, unlistedNode }: ClusterResponses,
  examination: Examination,
): Promise<Verdict> {
  const { cluster, signedCheckpoints, nodeUrl } = examination;
  const unlisted = unlistedNode?.kind === "member" ? [unlistedNode.responses] : [];
  const allResponses = [...listedMembers, ...unlisted];
  const signatureFindings = await Promise.all(
    allResponses.map((responses) => collectCheckpoints(responses, cluster, signedCheckpoints)),
  );
  const responding = listedMembers.filter(({ attestation }) => attestation.kind === "answer");
  const logs = compareLogs(
    { members: responding.map(({ member }) => member.id), rosterSize: cluster.members.length },
    signedCheckpoints,
    cluster.view,
  );
  const certifiedLeaders = await Promise.all(
    allResponses.map(({ status }) =>
      verifyElections(
        status.kind === "answer" ? (status.value.unrecorded?.elections ?? []) : [],
        cluster,
      ),
    ),
  );
  const verdicts = await Promise.all(
    allResponses.map(async (responses, index): Promise<MemberVerdict> => {
      const { member, endpoint } = responses;
      const { findings, ownRoot } = await examineMember(responses, {
        listedMembers,
        examination,
        logs,
        certified: certifiedLeaders[index] ?? null,
      });
      const memberSignatureFindings = signatureFindings[index] ?? [];
      const allFindings = [...findings, ...memberSignatureFindings];
      const passes = !hasFailed(allFindings);
      const channelFinding = allFindings.find(
        ({ group, result }) => group === "channel" && result === "ok",
      );
      const pin = passes ? (channelFinding?.actual ?? null) : null;
      const { slot, id: wallet } = member;
      const hasResponded = responses.client.peers().length > 0;
      return {
        slot,
        wallet,
        endpoint,
        answers: hasResponded,
        passes,
        findings: allFindings,
        pin,
        ownRoot,
      };
    }),
  );
  const members = verdicts.slice(0, listedMembers.length);
  const given =
    unlistedNode?.kind === "nobody"
      ? { endpoint: nodeUrl ?? "", reason: unlistedNode.reason }
      : (verdicts[listedMembers.length] ?? null);
  const { forks, common, laggards } = logs;
  return {
    cluster,
    members,
    given,
    logs: { forks, common, laggards },
    unrecordedLeader: findNewestLeader(
      certifiedLeaders.filter((_, index) => verdicts[index]?.passes),
    ),
    presentedKeys: listedMembers
      .flatMap(({ client }) => client.peers())
      .flatMap((peer) => (peer === null ? [] : [formatPin(peer.key)])),
    passing: members.filter(({ passes }) => passes).length,
    quorum: quorumSize(cluster.members.length),
  };
}

function findNewestLeader(certified: readonly (CertifiedLeader | null)[]): RecordedLeader | null {
  const elected = certified.flatMap((result) => (result?.kind === "elected" ? [result] : []));
  const [newest] = elected.toSorted((a, b) => b.mandate - a.mandate);
  return newest === undefined ? null : { mandate: newest.mandate, leader: newest.leader };
}

/**
 * Appends the checkpoints with a valid signature of the member to `signedCheckpoints`, and returns a failed finding for each other
 * checkpoint.
 */
async function collectCheckpoints(
  { member, attestation }: MemberResponses,
  cluster: ClusterOnChain,
  signedCheckpoints: MemberCheckpoint[],
): Promise<readonly Finding[]> {
  if (attestation.kind === "none") return [];
  const recover = createCheckpointSignerRecoverer(cluster);
  const verified = await verifyCheckpointSignatures(
    member.id,
    attestation.value.checkpoints ?? [],
    recover,
  );
  signedCheckpoints.push(...verified.words);
  const expected = `checkpoints signed by ${member.id}`;
  return verified.foreign.map((actual) =>
    failed("same log root", "checkpoint signature", { expected, actual }),
  );
}

type ExaminationContext = {
  readonly listedMembers: readonly MemberResponses[];
  readonly examination: Examination;
  readonly logs: LogComparison;
  readonly certified: CertifiedLeader | null;
};

async function examineMember(
  responses: MemberResponses,
  context: ExaminationContext,
): Promise<Pick<Appraisal, "findings" | "ownRoot">> {
  const { attestation, member } = responses;
  const revocation = member.revoked ? [checkStanding(member)] : [];
  if (attestation.kind === "none") {
    const findings = [
      ...missingEvidenceFindings(attestation.reason),
      ...revocation,
      skipped("roster", "members", attestation.reason),
      skipped("same log root", "log root", attestation.reason),
    ];
    return { findings, ownRoot: null };
  }
  try {
    return await examineResponse(responses, attestation.value, context);
  } catch (error) {
    // A bad response fails only its own member.
    const mismatch = { expected: "responses that can be verified", actual: describeError(error) };
    const finding = asUnjudged("members", failed("chain of trust", "examination", mismatch));
    return { findings: [finding, ...revocation], ownRoot: null };
  }
}

async function examineResponse(
  responses: MemberResponses,
  response: AttestationResponse,
  { listedMembers, examination, logs, certified }: ExaminationContext,
): Promise<Pick<Appraisal, "findings" | "ownRoot">> {
  const { member, nonce } = responses;
  const { attestationPolicy, cluster, acceptsUnreadElections } = examination;
  const lag = { isRecheck: attestationPolicy.isRecheck, acceptsUnreadElections };
  const appraised = await appraise({ member, nonce, response }, attestationPolicy);
  const { proof } = appraised;
  const keyFindings =
    proof === null
      ? []
      : [
          await examineBootKey(proof.bootKey, responses, { listedMembers, examination }),
          // This check comes last, so that it covers every connection that was made to the member.
          checkChannel(proof.tlsKey, responses.client.peers()),
        ];
  const findings = [
    ...appraised.findings,
    ...keyFindings,
    ...checkRoster(member, responses, cluster, certified, lag),
    ...(logs.findings.get(member.id) ?? []),
  ];
  return { findings, ownRoot: appraised.ownRoot };
}

async function examineBootKey(
  quoted: BootKey,
  { member, client, status }: MemberResponses,
  { listedMembers, examination }: Pick<ExaminationContext, "listedMembers" | "examination">,
): Promise<Finding> {
  const { cluster, attestationPolicy } = examination;
  const reported = listedMembers.flatMap(({ members }) =>
    members.kind === "answer" ? [members.value] : [],
  );
  const logClient: LogClient = {
    log: (from, limit) => client.fetchJson(logPageSchema, `/log?from=${from}&limit=${limit}`),
    receipt: (index) => client.fetchJson(z.unknown(), `/receipts/${index}`),
  };
  const node = attestationPolicy.isLean ? null : logClient;
  const lastIndex = status.kind === "answer" ? (status.value.commitIndex ?? 0) : 0;
  const input = { member, quoted, cluster, rosters: reported, lastIndex, node };
  // The others may be down, or this boot may not have rejoined yet.
  return asUnjudged("members", await checkBootKey(input));
}
