/**
 * Chooses a verifier's source of collateral. All collateral is signed and dated, so it may come from anyone. But a
 * member could serve the oldest collateral that is still valid, from before its platform was marked out of date. So the
 * newest collateral that any member serves is used for all members.
 */

import type { Collateral } from "../../node/src/tee/collateral/collateral.ts";
import {
  combineNewest,
  type KnownCollateral,
  knownCollateral,
} from "../../node/src/tee/collateral/knownCollateral.ts";
import { fetchCollateral } from "../../node/src/tee/collateral/pccs.ts";
import type { Certificate } from "../../node/src/tee/quote/certificates.ts";
import { formatModel } from "../../node/src/tee/quote/pck.ts";
import { QuoteError, unverifiable } from "../../node/src/tee/quote/quote.ts";
import { describeError } from "../lib/failure.ts";
import type { AttestationPolicy } from "./evidenceTypes.ts";

export type SourceOptions = {
  /** The PCCS to query for collateral; undefined to use the collateral that the members serve. */
  readonly pccs?: string | undefined;
  readonly timeoutMs: number;
  readonly root: Certificate;
  readonly rootIsIntels: boolean;
};

/** Intel's own service, which is open to anyone. */
const intelPcsUrl = "https://api.trustedservices.intel.com";

/** @returns a function from the members' collateral to the collateral for checking their quotes */
export function createCollateralSource(
  options: SourceOptions,
): (served: readonly Collateral[]) => AttestationPolicy["collateralFor"] {
  const { pccs, timeoutMs, root, rootIsIntels } = options;
  const url = pccs ?? (rootIsIntels ? intelPcsUrl : null);
  const fetchesByModel = new Map<string, Promise<Collateral>>();
  return (served) => {
    const verifiedCollateral =
      pccs === undefined ? served.flatMap((candidate) => keepIfSignedBy(root, candidate)) : [];
    return async (pck) => {
      const newest = combineNewest(pck, verifiedCollateral);
      if (newest !== null) return newest;
      const model = formatModel(pck);
      if (url === null) {
        throw unverifiable(`no member serves any for ${model} that is signed; expected --pccs URL`);
      }
      const fetching = fetchesByModel.get(model) ?? fetchCollateral(pck, { url, timeoutMs, root });
      fetchesByModel.set(model, fetching);
      return await fetching.catch((error: unknown) => {
        throw unverifiable(
          `there is no collateral for ${model} at ${new URL(url).host}: ${describeError(error)}`,
        );
      });
    };
  };
}

/**
 * Returns an empty list if the collateral was tampered with, or has another root. That says nothing about the quote of
 * the member that served it.
 */
export function keepIfSignedBy(root: Certificate, served: Collateral): readonly KnownCollateral[] {
  try {
    return [knownCollateral(served, root)];
  } catch (error) {
    if (error instanceof QuoteError) return [];
    throw error;
  }
}
