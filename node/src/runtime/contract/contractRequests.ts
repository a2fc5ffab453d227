/**
 * The core's requests to the chain: votes, certificates, changes of leader and members, cold starts, anchors, evidence.
 *
 * A request may lose a race, if another transaction has started the next mandate first. That is not an error. The core
 * repeats a request that it still needs, so nothing is retried here.
 */
import type { SignedCheckpoint } from "../../consensus/checkpoints/checkpoint.ts";
import type { AnchorCertificate, Effect, ReportEquivocation } from "../../consensus/effect.ts";
import type { Input } from "../../consensus/input.ts";
import type { ContractView } from "../../consensus/state/contractView.ts";
import type { MemberId } from "../../consensus/state/ids.ts";
import { isQuorumOfEach } from "../../consensus/state/quorum.ts";
import { findMember } from "../../consensus/state/roster.ts";
import { ClusterError } from "../../errors.ts";
import { type RepeatedFailures, trackRepeatedFailures } from "../lib/repeatedFailures.ts";
import type { MemberLinks } from "../memberTypes.ts";
import type {
  Chain,
  CheckpointCertificate,
  Count,
  Log,
  RecoverCheckpointSigner,
  SignVote,
} from "../ports.ts";
import { requireSlot, toVoteStatement } from "./statements.ts";

export type ContractRequest = Extract<
  Effect,
  {
    kind:
      | "sign-vote"
      | "sign-removal"
      | "submit-removal"
      | "submit-no-confidence"
      | "cast-vote"
      | "hand-over"
      | "cold-start"
      | "admit"
      | "remove"
      | "anchor"
      | "report-equivocation";
  }
>;

export type ContractRequesterOptions = {
  readonly chain: Chain;
  readonly signVote: SignVote;
  readonly recoverCheckpointSigner: RecoverCheckpointSigner;
  readonly input: (input: Input) => void;
  readonly refreshView: MemberLinks["refreshView"];
  readonly log: Log;
  readonly count: Count;
};

/** Executes requests in the background. `idle` resolves when none is in progress. */
export type ContractRequester = {
  submit(request: ContractRequest, view: ContractView): void;
  idle(): Promise<void>;
};

export function createContractRequester(options: ContractRequesterOptions): ContractRequester {
  const inFlight = new Set<Promise<void>>();
  /** The core repeats a certificate sooner than a slow chain mines it, and each further transaction would cost gas. */
  const unminedCertificates = new Set<string>();
  const failures = trackRepeatedFailures();
  return {
    submit(request, view) {
      const certificate = identifyCertificate(request);
      if (certificate !== null && unminedCertificates.has(certificate)) return;
      if (certificate !== null) unminedCertificates.add(certificate);
      const work = sendAndLog(options, request, view, failures).finally(() => {
        inFlight.delete(work);
        if (certificate !== null) unminedCertificates.delete(certificate);
      });
      inFlight.add(work);
    },
    async idle() {
      await Promise.all(inFlight);
    },
  };
}

function identifyCertificate(request: ContractRequest): string | null {
  if (request.kind !== "submit-no-confidence") return null;
  return `${request.mandate} ${request.successor} ${request.deadline}`;
}

async function sendAndLog(
  options: ContractRequesterOptions,
  request: ContractRequest,
  view: ContractView,
  failures: RepeatedFailures,
): Promise<void> {
  const { log, count, refreshView } = options;
  const logFields = { request: request.kind, mandate: request.mandate };
  try {
    const wasMined = await send(options, request, view);
    if (!wasMined) return;
    count("contract_requests_total", { kind: request.kind, outcome: "mined" });
    failures.reset();
    log.info(logFields, `the chain accepted ${describeRequest(request)}`);
    refreshView("change");
  } catch (error) {
    const fault = error instanceof ClusterError ? error.fault : { reason: String(error) };
    const outcome = isRequestObsolete(fault) ? "overtaken" : "failed";
    count("contract_requests_total", { kind: request.kind, outcome });
    const description = describeRequest(request);
    const failureKind = `${request.kind} ${request.mandate} ${"code" in fault ? fault.code : ""}`;
    // This is normal in an election: several members hold the votes, and the first transaction decides it.
    if (outcome === "overtaken")
      log.debug({ ...logFields, fault }, `the chain no longer needs ${description}`);
    else
      log[failures.chooseLevel(failureKind)](
        { ...logFields, fault },
        `sending ${description} failed, and will be retried while it is needed`,
      );
    // An empty wallet says nothing about the contract.
    if (!("code" in fault && fault.code === "chain.refused")) refreshView();
  }
}

const descriptions: Readonly<Record<ContractRequest["kind"], string>> = {
  "sign-vote": "this member's vote of no confidence",
  "sign-removal": "this member's vote for a removal",
  "submit-no-confidence": "the collected votes of no confidence",
  "submit-removal": "the collected votes to remove a member",
  "cast-vote": "this member's vote of no confidence",
  "hand-over": "the handover to a new leader",
  "cold-start": "the cold start",
  admit: "the admission of a member",
  remove: "the removal of a member",
  anchor: "the anchor",
  "report-equivocation": "the proof that a member signed contradicting checkpoints",
};

function describeRequest(request: ContractRequest): string {
  const isWithdrawal = request.kind === "cast-vote" && !request.noConfidence;
  return isWithdrawal ? "the withdrawal of this member's vote" : descriptions[request.kind];
}

/**
 * Errors that mean that the request is no longer needed: the mandate has already ended, there is a newer anchor, or
 * there was no vote of a former boot to withdraw.
 */
const obsoleteRequestErrors: ReadonlySet<string> = new Set([
  "StaleMandate",
  "AnchorNotNewer",
  "NotVoted",
]);

export function isRequestObsolete(fault: object): boolean {
  if (!("error" in fault) || typeof fault.error !== "string") return false;
  return obsoleteRequestErrors.has(fault.error.split("(", 1)[0] ?? "");
}

/** @returns true when a transaction was mined */
async function send(
  { chain, signVote, recoverCheckpointSigner, input }: ContractRequesterOptions,
  request: ContractRequest,
  view: ContractView,
): Promise<boolean> {
  const { mandate } = request;
  switch (request.kind) {
    case "sign-vote": {
      const { leader, successor, deadline } = request;
      const unsigned = { kind: "no-confidence", mandate, successor, deadline } as const;
      const signature = await signVote(toVoteStatement(unsigned, { ...view, leader }));
      input({ kind: "vote-signed", vote: { ...unsigned, signature } });
      return false;
    }
    case "sign-removal": {
      const { member, deadline } = request;
      const unsigned = { kind: "removal", mandate, member, deadline } as const;
      const signature = await signVote(toVoteStatement(unsigned, view));
      input({ kind: "removal-signed", removal: { ...unsigned, signature } });
      return false;
    }
    case "submit-no-confidence": {
      const { successor, deadline } = request;
      const signatures = toSlotSignatures(view, request.signatures);
      const statement = { mandate, successorSlot: requireSlot(view, successor), deadline };
      await chain.submitNoConfidence({ ...statement, signatures });
      return true;
    }
    case "cast-vote": {
      const { successor, noConfidence } = request;
      await chain.castVote({ mandate, successorSlot: requireSlot(view, successor), noConfidence });
      return true;
    }
    case "hand-over":
      await chain.handOver({ mandate, successorSlot: requireSlot(view, request.successor) });
      return true;
    case "cold-start": {
      const { bootKeys, former } = request;
      await chain.coldStart({ mandate, bootKeys, former });
      return true;
    }
    case "admit": {
      const { member, bootKey } = request;
      await chain.admit({ mandate, slot: findPendingSlot(view, member), bootKey });
      return true;
    }
    case "remove": {
      const { member } = request;
      const isMember = findMember(view.roster, member) !== undefined;
      const slot = isMember ? requireSlot(view, member) : findPendingSlot(view, member);
      await chain.remove({ mandate, slot });
      return true;
    }
    case "submit-removal": {
      const { member, deadline } = request;
      const signatures = toSlotSignatures(view, request.signatures);
      await chain.submitRemoval({ mandate, slot: requireSlot(view, member), deadline, signatures });
      return true;
    }
    case "anchor":
      await chain.anchor(await buildCertificate(request, view, recoverCheckpointSigner));
      input({
        kind: "anchor-mined",
        certificate: { checkpoint: request.checkpoint, signatures: request.signatures },
      });
      return true;
    case "report-equivocation":
      await chain.reportEquivocation(await verifyEvidence(request, recoverCheckpointSigner));
      return true;
    default:
      return request satisfies never;
  }
}

/**
 * Keeps only signatures that the contract will count, because a single invalid signature would make it refuse the whole
 * certificate.
 */
async function buildCertificate(
  { checkpoint, signatures }: AnchorCertificate,
  view: ContractView,
  recoverCheckpointSigner: RecoverCheckpointSigner,
): Promise<CheckpointCertificate> {
  const checked = await Promise.all(
    signatures.map(async ({ member, signature }) => {
      const isSignedByMember = (await recoverCheckpointSigner(checkpoint, signature)) === member;
      const isOnRoster = findMember(view.roster, member) !== undefined;
      return {
        member,
        signature,
        isValid: isSignedByMember && isOnRoster && !view.revoked.includes(member),
      };
    }),
  );
  const counted = checked.filter(({ isValid }) => isValid);
  if (!isQuorumOfEach([view.roster], new Set(counted.map(({ member }) => member)))) {
    const excludedMembers = checked.filter(({ isValid }) => !isValid).map(({ member }) => member);
    const exclusionNote =
      excludedMembers.length === 0
        ? ""
        : `; the signatures of ${excludedMembers.join(", ")} were excluded`;
    throw new Error(`the certificate of index ${checkpoint.index} lacks a quorum${exclusionNote}`);
  }
  return { checkpoint, signatures: toSlotSignatures(view, counted) };
}

async function verifyEvidence(
  { member, signed }: ReportEquivocation,
  recoverCheckpointSigner: RecoverCheckpointSigner,
): Promise<readonly [SignedCheckpoint, SignedCheckpoint]> {
  for (const { checkpoint, signature } of signed) {
    const signer = await recoverCheckpointSigner(checkpoint, signature);
    if (signer !== member) {
      const description = `the evidence of index ${checkpoint.index} against ${member}`;
      throw new Error(`${description} is signed by ${signer ?? "nobody"}`);
    }
  }
  return signed;
}

function toSlotSignatures(
  view: ContractView,
  signatures: readonly { readonly member: MemberId; readonly signature: string }[],
): readonly { readonly slot: number; readonly signature: string }[] {
  return signatures.map(({ member, signature }) => ({
    slot: requireSlot(view, member),
    signature,
  }));
}

function findPendingSlot({ mandate, pending }: ContractView, member: MemberId): number {
  const pendingMember = pending.find(({ id }) => id === member);
  if (pendingMember === undefined)
    throw new Error(`member ${member} is not pending in mandate ${mandate}`);
  return pendingMember.slot;
}
