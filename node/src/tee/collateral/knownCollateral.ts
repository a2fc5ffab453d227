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
 * @param known for any models, below one root
 * @returns null when nothing in it is for that model, or for platforms of that authority
 */
export function combineNewest(
  { fmspc, authority }: Model,
  known: readonly KnownCollateral[],
): Collateral | null {
  const tcb = newest("tcbInfo", known, ({ model }) => model.fmspc === fmspc);
  const platforms = newest("platforms", known, ({ model }) => model.authority === authority);
  const qe = newest("qeIdentity", known);
  const authorities = newest("authorities", known);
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
function newest(
  part: keyof CheckedCollateral["issuedMs"],
  known: readonly KnownCollateral[],
  matches: (checked: CheckedCollateral) => boolean = () => true,
): Collateral | null {
  const issued = ({ checked }: KnownCollateral): number => checked.issuedMs[part];
  const found = known
    .filter(({ checked }) => matches(checked))
    .reduce<KnownCollateral | null>(
      (best, one) => (best === null || issued(one) >= issued(best) ? one : best),
      null,
    );
  return found?.collateral ?? null;
}
