/** Logs the elections that the contract has not recorded, and what becomes of each (protocol.md, section 13). */
import type { Election, RecordedLeader } from "../../consensus/message.ts";
import {
  findRecordedLeader,
  isSameLeader,
  leadsThrough,
  listUnrecorded,
} from "../../consensus/state/elections.ts";
import type { Replica } from "../../consensus/state/replica.ts";
import { hasUnrecordedLeader } from "../calls/currentLeader.ts";
import { listNames, type MemberNames } from "../contract/memberNames.ts";
import type { ElectionLine, ElectionLog } from "./electionLog.ts";

export type UnrecordedLogOptions = {
  readonly elections: Pick<ElectionLog, "write">;
  readonly names: Pick<MemberNames, "forWallet">;
  /** Why the contract has not recorded an election yet. */
  readonly explainRecordingDelay: () => string;
};

export type UnrecordedLog = {
  /** Call this several times a second. */
  sweep(): void;
  /** Since when the contract has been behind, in cluster time; null if it is not behind. */
  sinceMs(): number | null;
};

export function createUnrecordedLog(
  options: UnrecordedLogOptions,
  replica: () => Replica,
  wallMs: () => number = Date.now,
): UnrecordedLog {
  let logged: readonly Election[] = [];
  let startedMs: number | null = null;

  function sinceMs(): number | null {
    startedMs = hasUnrecordedLeader(replica()) ? (startedMs ?? wallMs()) : null;
    return startedMs;
  }

  function sweep(): void {
    sinceMs();
    const { elections } = replica();
    const [previous, current] = [logged, listUnrecorded(elections)];
    const recorded = findRecordedLeader(elections);
    logged = current;
    if (recorded === null) return;
    // If the members came to prefer another certificate for the same mandate, only that one is logged.
    const ended = previous.filter((old) => !current.some((other) => isSameLeader(old, other)));
    const added = current.filter((other) => !previous.some((old) => isSameElection(old, other)));
    const lines = [
      ...ended.map((election) => describeOutcome(election, previous, recorded, options)),
      ...added.map((election) => describeElection(election, options)),
    ];
    for (const line of lines) options.elections.write(line);
  }

  return { sweep, sinceMs };
}

function isSameElection(a: Election, b: Election): boolean {
  return isSameLeader(a, b) && a.successor === b.successor;
}

function describeElection(
  { mandate, successor, signatures }: Election,
  { names, explainRecordingDelay }: UnrecordedLogOptions,
): ElectionLine {
  const leaderName = names.forWallet(successor);
  const voterNames = signatures.map(({ member }) => names.forWallet(member));
  const reason = explainRecordingDelay();
  return {
    event: "unrecorded",
    message: `${leaderName} was elected by ${listNames(voterNames)}, but is not recorded on the chain yet: ${reason}`,
    fields: { mandate: mandate + 1, leaderName, voterNames, reason },
  };
}

/** @param sequence the unrecorded elections that `election` was one of */
function describeOutcome(
  election: Election,
  sequence: readonly Election[],
  recorded: RecordedLeader,
  { names }: UnrecordedLogOptions,
): ElectionLine {
  const leaderName = names.forWallet(election.successor);
  const fields = { mandate: election.mandate + 1, leaderName };
  const isOnTrack = recorded.leader === election.successor || leadsThrough(sequence, recorded);
  if (recorded.mandate > election.mandate && isOnTrack) {
    const message = `the contract has recorded the election of ${leaderName}`;
    return { event: "recorded", message, fields };
  }
  const actual = `${names.forWallet(recorded.leader)} in mandate ${recorded.mandate}`;
  const message = `the contract overrules the election of ${leaderName}: it names ${actual}`;
  return { event: "overruled", message, fields };
}
