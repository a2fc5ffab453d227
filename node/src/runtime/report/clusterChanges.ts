/**
 * Logs the changes between one view of the contract and the next: a new leader, and members that joined or left.
 *
 * The first view is only the starting point, so a restarted node does not report old events as news.
 */
import type { MandateStart, Mandates } from "../contract/mandates.ts";
import { listNames, type MemberNames } from "../contract/memberNames.ts";
import type { ChainView, MemberRecord } from "../ports.ts";
import type { ElectionLine, ElectionLog } from "./electionLog.ts";

export type ClusterChangesOptions = {
  readonly elections: Pick<ElectionLog, "write">;
  readonly names: Pick<MemberNames, "forToken" | "forWallet">;
  /** Resolves once pending lookups of names have finished, or are no longer expected to finish soon. */
  readonly namesSettled: () => Promise<void>;
  readonly mandates: Pick<Mandates, "latest" | "caughtUp">;
};

/** @returns a function to call with each view. It resolves when the lines for that view are written. */
export function reportClusterChanges(
  options: ClusterChangesOptions,
): (view: ChainView) => Promise<void> {
  const { elections, namesSettled, mandates } = options;
  let lastView: ChainView | null = null;
  let written = Promise.resolve();

  async function report(previous: ChainView, current: ChainView): Promise<void> {
    await Promise.all([namesSettled(), mandates.caughtUp()]);
    const lines = [
      ...describeMembers(previous, current, options),
      ...describeLeaders(previous, current, options),
    ];
    for (const line of lines) elections.write(line);
  }

  return (now) => {
    const before = lastView;
    lastView = now;
    if (before !== null && hasChanged(before, now)) {
      written = written.then(() => report(before, now));
    }
    return written;
  };
}

function hasChanged({ view: before }: ChainView, { view: now }: ChainView): boolean {
  return (
    before.mandate !== now.mandate ||
    before.leader !== now.leader ||
    before.roster.hash !== now.roster.hash
  );
}

function describeMembers(
  previous: ChainView,
  current: ChainView,
  { names }: ClusterChangesOptions,
): readonly ElectionLine[] {
  let count = previous.members.length;
  function describe(event: "joined" | "left", { id, tokenId }: MemberRecord): ElectionLine {
    count += event === "joined" ? 1 : -1;
    const size = count === 1 ? "1 member" : `${count} members`;
    return {
      event,
      message: `${names.forToken(tokenId)} ${event} the cluster, which now has ${size}`,
      fields: { member: id, tokenId: tokenId.toString(), mandate: current.view.mandate },
    };
  }
  return [
    ...onlyIn(previous, current).map((record) => describe("left", record)),
    ...onlyIn(current, previous).map((record) => describe("joined", record)),
  ];
}

function onlyIn(view: ChainView, other: ChainView): readonly MemberRecord[] {
  return view.members.filter(({ id }) => other.members.every((record) => record.id !== id));
}

/** There may be several changes of leader, if this node did not read the contract between them. */
function describeLeaders(
  { view: before }: ChainView,
  { view: now }: ChainView,
  { names, mandates }: ClusterChangesOptions,
): readonly ElectionLine[] {
  const started = mandates
    .latest()
    .filter(({ mandate }) => mandate > before.mandate && mandate <= now.mandate);
  const lines = started.toReversed().flatMap((mandateStart) => describeMandate(mandateStart) ?? []);
  if (lines.length > 0 || now.leader === before.leader || now.leader === null) return lines;
  const explanation =
    now.mandate > before.mandate
      ? "the RPC endpoint did not return the votes and the transaction"
      : `a reorganisation of the chain reverted mandate ${before.mandate}`;
  const leaderName = names.forWallet(now.leader);
  const fields = { mandate: now.mandate, leaderName };
  return [
    { event: "new-leader", message: `${leaderName} is the new leader: ${explanation}`, fields },
  ];
}

/** @returns null for a change of members, in which the leader goes on serving */
function describeMandate(started: MandateStart): ElectionLine | null {
  const { mandate, leaderName, voterNames, transaction } = started;
  const description = describeReason(started);
  if (description === null) return null;
  return {
    event: "new-leader",
    message: `${leaderName} is ${description}, in transaction ${transaction}`,
    fields: { mandate, leaderName, voterNames, transaction },
  };
}

function describeReason({ reason, voterNames }: MandateStart): string | null {
  switch (reason) {
    case "genesis":
      return "the first leader: named by the contract when the last founding member registered";
    case "no-confidence":
      return `the new leader: voted in by ${listNames(voterNames) || "a majority"}`;
    case "hand-over":
      return "the new leader: the previous leader handed over";
    case "cold-start":
      return "the leader again: the restarted members resume from their disks in a cold start";
    default:
      return null;
  }
}
