/** The owner's recoveries: models `declareRecovery`. */
import { fastDigest } from "../digest.ts";
import { type Call, countRecoveries, emptyLedger, type Ledger } from "./ledger.ts";

const undeclared = emptyLedger(0, fastDigest);

/** Ends all memberships. The backup that a real declaration names means nothing to the core. */
export function declareRecovery(number: number, genesisSize: number): Call {
  return (before) => {
    const hasStarted = before.mandate > 0 || number > 1;
    if (number !== countRecoveries(before) + 1 || !hasStarted) return null;
    const abandoned = [...(before.abandoned ?? []), before];
    return { ...emptyLedger(genesisSize, fastDigest), nextSlot: before.nextSlot, abandoned };
  };
}

/** A call with a token that was minted after this many recoveries. The next one makes it void. */
export function withToken(recoveries: number, call: Call): Call {
  return (before, chainTimeMs) =>
    countRecoveries(before) === recoveries ? call(before, chainTimeMs) : null;
}

/** The last state of the cluster that follows this many recoveries. */
export function findLedgerOfCluster(ledger: Ledger, recoveries: number): Ledger {
  if (countRecoveries(ledger) === recoveries) return ledger;
  return ledger.abandoned?.[recoveries] ?? undeclared;
}
