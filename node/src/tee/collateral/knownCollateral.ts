/**
 * Combines the newest parts of all known collateral. The parts are signed and dated separately, so each is taken from
 * wherever it is newest. A source that hides one part, or serves an old one, does not affect the others.
 */
import type { Certificate } from "../quote/certificates.ts";
import type { Model } from "../quote/pck.ts";
import { type CheckedCollateral, type Collateral, checkCollateral } from "./collateral.ts";

export type KnownCollateral = {
  readonly collateral: Collateral;
  readonly checked: CheckedCollateral;
};

/** @throws QuoteError quote.unverifiable */
export function knownCollateral(collateral: Collateral, root: Certificate): KnownCollateral {
  return { collateral, checked: checkCollateral(collateral, root) };
}

/**
 * @param candidates collateral for any models, all under one root certificate
 * @returns null when no candidate is for that model, or for platforms of that authority
 */
export function combineNewest(
  { fmspc, authority }: Model,
  candidates: readonly KnownCollateral[],
): Collateral | null {
  const tcb = findNewest("tcbInfo", candidates, ({ model }) => model.fmspc === fmspc);
  const platforms = findNewest(
    "platforms",
    candidates,
    ({ model }) => model.authority === authority,
  );
  const qe = findNewest("qeIdentity", candidates);
  const authorities = findNewest("authorities", candidates);
  if (tcb === null || platforms === null || qe === null || authorities === null) return null;
  return {
    tcbInfo: tcb.tcbInfo,
    tcbInfoSignature: tcb.tcbInfoSignature,
    tcbInfoIssuerChain: tcb.tcbInfoIssuerChain,
    qeIdentity: qe.qeIdentity,
    qeIdentitySignature: qe.qeIdentitySignature,
    qeIdentityIssuerChain: qe.qeIdentityIssuerChain,
    pckCrl: platforms.pckCrl,
    pckCrlIssuerChain: platforms.pckCrlIssuerChain,
    rootCaCrl: authorities.rootCaCrl,
  };
}

/** If two were issued at the same time, takes the later one in the list. */
function findNewest(
  part: keyof CheckedCollateral["issuedMs"],
  candidates: readonly KnownCollateral[],
  matches: (checked: CheckedCollateral) => boolean = () => true,
): Collateral | null {
  const getIssuedMs = ({ checked }: KnownCollateral): number => checked.issuedMs[part];
  const newestMatch = candidates
    .filter(({ checked }) => matches(checked))
    .reduce<KnownCollateral | null>(
      (best, candidate) =>
        best === null || getIssuedMs(candidate) >= getIssuedMs(best) ? candidate : best,
      null,
    );
  return newestMatch?.collateral ?? null;
}
