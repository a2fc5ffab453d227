/**
 * The collateral of `connect`: the newest parts of what it has used before, what the members serve, and what the PCCS
 * supplies. All of it is signed and dated, so no source can undo a revocation that another one has shown.
 */
import { setTimeout as pause } from "node:timers/promises";
import type { Collateral } from "../../node/src/tee/collateral/collateral.ts";
import {
  combineNewest,
  type KnownCollateral,
  knownCollateral,
} from "../../node/src/tee/collateral/knownCollateral.ts";
import type { Certificate } from "../../node/src/tee/quote/certificates.ts";
import { formatModel, type Pck } from "../../node/src/tee/quote/pck.ts";
import { describeError } from "../lib/failure.ts";
import { createCollateralSource, keepIfSignedBy } from "../verify/collateral.ts";
import type { Memory } from "../verify/verify.ts";

export type CollateralMemory = Pick<Memory, "createCollateralSource"> & {
  /** The earliest expiry of the last round's collateral that could not be refreshed; null if there is none. */
  findExpiryMs(): number | null;
};

/** A slower fetch goes on in the background, and serves the next verification. */
const pccsWaitMs = 3_000;

/** @param report called with a message when collateral cannot be refreshed, and when it can again */
export function createCollateralMemory(report: (message: string) => void): CollateralMemory {
  /** By model. Only a genuine platform's certificate can name one, so there are few. */
  const newest = new Map<string, KnownCollateral>();
  const stale = new Set<string>();
  const inUse = new Set<string>();

  /** If two parts have the same date, `preferred` replaces the known one, and `others` does not. */
  function merge(
    pck: Pck,
    root: Certificate,
    preferred: readonly KnownCollateral[],
    others: readonly KnownCollateral[] = [],
  ) {
    const combined = combineNewest(pck, [...others, ...newest.values(), ...preferred]);
    if (combined === null) return null;
    const last = newest.get(formatModel(pck));
    const isSame = last && JSON.stringify(last.collateral) === JSON.stringify(combined);
    const known = isSame ? last : knownCollateral(combined, root);
    newest.set(formatModel(pck), known);
    return known;
  }

  function use(model: string, known: KnownCollateral, problem: string | null): Collateral {
    const expiry = new Date(known.checked.validToMs).toISOString();
    inUse.add(model);
    if (problem === null && stale.delete(model))
      report(`The collateral for ${model} is up to date again.`);
    if (problem !== null && !stale.has(model)) {
      stale.add(model);
      report(`warning: using the last collateral, which is valid until ${expiry}: ${problem}`);
    }
    return known.collateral;
  }

  return {
    createCollateralSource(options) {
      const { root, pccs } = options;
      const fetchFromPccs = createCollateralSource(options)([]);
      return (served) => {
        inUse.clear();
        const signed = served.flatMap((each) => keepIfSignedBy(root, each));
        return async (pck) => {
          const model = formatModel(pck);
          const known =
            pccs === undefined ? merge(pck, root, signed) : merge(pck, root, [], signed);
          if (pccs === undefined && known !== null && !isExpired(known))
            return use(model, known, null);
          const fetching = fetchFromPccs(pck).then((collateral) => {
            const fetched = knownCollateral(collateral, root);
            return merge(pck, root, [fetched]) ?? fetched;
          });
          const result = await (known === null ? fetching : waitForPccs(fetching, known));
          if ("problem" in result) return use(model, result.known, result.problem);
          return use(model, result, isExpired(result) ? "the PCCS has no newer one" : null);
        };
      };
    },
    findExpiryMs() {
      const expiries = [...newest].flatMap(([model, { checked }]) =>
        stale.has(model) && inUse.has(model) ? checked.validToMs : [],
      );
      return expiries.length === 0 ? null : Math.min(...expiries);
    },
  };
}

function waitForPccs(fetching: Promise<KnownCollateral>, known: KnownCollateral) {
  const problem = `the PCCS has not responded in ${pccsWaitMs} ms`;
  return Promise.race([
    fetching.catch((error: unknown) => ({ known, problem: describeError(error) })),
    pause(pccsWaitMs, { known, problem }, { ref: false }),
  ]);
}

function isExpired({ checked }: KnownCollateral): boolean {
  return Date.now() > checked.validToMs;
}
