/**
 * Which log made the contract's anchor, and which logs that has overtaken (protocol.md, 17.2). Names decide this, so it
 * also works for a log that has compacted the entries around the anchor.
 */
import { nameOfLog } from "../state/beginning.ts";
import type { ContractView } from "../state/contractView.ts";
import type { Digest, Hash } from "../state/ids.ts";
import type { AnchoredLog, Replica } from "../state/replica.ts";

/** True if another log has anchored since `beginning`. An earlier anchor was checked by that beginning's cold start. */
export function isOvertaken({ view, anchoredLog }: Replica, beginning: Hash): boolean {
  if (view === null || anchoredLog === null || anchoredLog.beginning === beginning) return false;
  const position = view.beginnings.indexOf(beginning);
  // On an earlier contract, members without rule 17.3 may have signed the former log of a cold start that they then carried out.
  const newestOvertaken = view.acceptsTwoLogs ? anchoredLog.beginning : anchoredLog.newestBeginning;
  return position >= 0 && position <= view.beginnings.indexOf(newestOvertaken);
}

/** Call this with each new view. It searches only when the anchor's name has changed. */
export function recordAnchoredLog(replica: Replica, { anchor, beginnings }: ContractView): Replica {
  const { setup, anchoredLog } = replica;
  // Under a contract of version 1, the name does not say which log it is (12.11).
  if (anchor === null || setup.contractVersion < 2) return { ...replica, anchoredLog: null };
  if (anchor.beginning === anchoredLog?.name) return replica;
  return { ...replica, anchoredLog: findLog(anchor.beginning, beginnings, setup.digest) };
}

/** The number of pairs is quadratic, so the likeliest come first. Only an endpoint that lies shows a name that is not found. */
function findLog(name: Hash, beginnings: readonly Hash[], digest: Digest): AnchoredLog | null {
  if (beginnings.includes(name)) return { name, beginning: name, newestBeginning: name };
  for (const [position, newestBeginning] of [...beginnings.entries()].reverse()) {
    const beginning = beginnings
      .slice(0, position)
      .findLast((earlier) => nameOfLog(newestBeginning, earlier, digest) === name);
    if (beginning !== undefined) return { name, beginning, newestBeginning };
  }
  return null;
}
