/**
 * Remembers the members that have passed verification, and applies the rule of lastVerdicts.ts to every round.
 *
 * While a member cannot be judged, its last quote is checked against the current contract and collateral. So a host
 * that withholds new quotes cannot hide that its code, image or machine is no longer allowed.
 */
import type { MemberId } from "../../node/src/consensus/state/ids.ts";
import { collateralGrace, type GracePeriods } from "../../node/src/runtime/attestation.ts";
import {
  chainGraceMsDefault,
  chainGraceMsMax,
} from "../../node/src/runtime/contract/chainGrace.ts";
import { appraise } from "../verify/evidence.ts";
import type { AttestationPolicy, PresentedEvidence } from "../verify/evidenceTypes.ts";
import type { MemberVerdict, Verdict } from "../verify/examine.ts";
import { asUnjudged, failed, judge, type MissingEvidence } from "../verify/finding.ts";
import type { MemberResponses } from "../verify/queryMembers.ts";
import type { Memory } from "../verify/verify.ts";
import { chooseVerdictGraceMs, type LastVerdict, startAge, updateVerdict } from "./lastVerdicts.ts";
import { countRecoveries } from "./recoveryGuard.ts";
import type { Member } from "./tunnel.ts";

export type MemberMemory = Pick<Memory, "getGrace" | "review"> & {
  /** The members that have responded with a trusted key in this round, which must be the last one reviewed. */
  listTrusted(verdict: Verdict): readonly Member[];
};

type Verified = LastVerdict & {
  readonly pin: string;
  readonly evidence: PresentedEvidence;
  readonly grace: GracePeriods;
};

/**
 * @param listExpired see `Recheck.expired`
 * @param getViewAgeMs the age of what this round has used in place of the chain
 */
export function createMemberMemory(
  listExpired: () => readonly MissingEvidence[],
  getViewAgeMs: () => number,
): MemberMemory {
  let verified = new Map<MemberId, Verified>();
  let grace: GracePeriods | null = null;
  let recoveryCount = 0;

  /** The key of an earlier start never returns, and each client's attempt with it would cost the member a handshake. */
  function findInUse({ wallet }: MemberVerdict, { presentedKeys }: Verdict): Verified | null {
    const last = verified.get(wallet);
    return last !== undefined && presentedKeys.includes(last.pin) ? last : null;
  }

  /** A new key needs a view within the members' own grace period, even if that is shorter than the one for verdicts. */
  function checkNewKey(member: MemberVerdict): MemberVerdict {
    const isNew = member.pin !== null && member.pin !== verified.get(member.wallet)?.pin;
    if (!isNew || getViewAgeMs() <= (grace?.chainMs ?? chainGraceMsDefault)) return member;
    const finding = failed("roster", "last view", {
      expected: "a recent view of the contract",
      actual: "a member has a new key, and the chain was not read within CHAIN_GRACE_MS",
    });
    const findings = [...member.findings, asUnjudged("chain", finding)];
    return { ...member, findings, passes: false, pin: null };
  }

  return {
    getGrace: () => grace,
    async review(verdict, { listedMembers }, policy) {
      if (countRecoveries(verdict.cluster) !== recoveryCount) verified.clear();
      recoveryCount = countRecoveries(verdict.cluster);
      const members = await Promise.all(
        verdict.members
          .map(checkNewKey)
          .map((member) => checkLastQuote(member, findInUse(member, verdict), policy)),
      );
      const entries = members.flatMap(({ wallet, findings, pin }, position) => {
        const next = updateVerdict(verified.get(wallet) ?? null, {
          findings,
          current: toVerified(pin, listedMembers[position]),
          graceMs: chooseVerdictGraceMs(grace),
          expired: listExpired(),
        });
        return next === null ? [] : [[wallet, next] as const];
      });
      verified = new Map(verdict.logs.forks.length === 0 ? entries : []);
      if (verified.size >= verdict.quorum) grace = selectShortest([...verified.values()]);
      return { ...verdict, members, passing: members.filter(({ passes }) => passes).length };
    },
    listTrusted: (verdict) =>
      verdict.members.flatMap((member) => {
        const pin = findInUse(member, verdict)?.pin;
        return pin === undefined ? [] : { endpoint: member.endpoint, pin };
      }),
  };
}

/** A member has a pin only if all of its responses came over TLS with its attested key. So its grace periods are its own. */
function toVerified(pin: string | null, responses: MemberResponses | undefined): Verified | null {
  if (pin === null || responses?.attestation.kind !== "answer") return null;
  const { member, nonce } = responses;
  const response = responses.attestation.value;
  const evidence = { member, nonce, response };
  return { pin, evidence, grace: response.grace, ageMs: startAge() };
}

/** The members differ while a new setting is rolled out. */
function selectShortest(members: readonly Verified[]): GracePeriods {
  const periods = members.map(({ grace }) => grace);
  return {
    chainMs: Math.min(chainGraceMsMax, ...periods.map(({ chainMs }) => chainMs)),
    collateralMs: Math.min(collateralGrace.msMax, ...periods.map((each) => each.collateralMs)),
  };
}

async function checkLastQuote(
  member: MemberVerdict,
  last: Verified | null,
  policy: AttestationPolicy,
): Promise<MemberVerdict> {
  if (last === null || judge(member.findings) !== "unjudged") return member;
  const { findings } = await appraise(last.evidence, { ...policy, head: null });
  const failures = findings.filter(
    ({ result, check, missing }) =>
      result === "failed" &&
      !(missing && member.findings.some((own) => own.check === check && own.missing === missing)),
  );
  return { ...member, findings: [...member.findings, ...failures] };
}
