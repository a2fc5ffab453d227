/** Turns the core's notes about this member's own part in an election into log messages. */
import type { Note } from "../../consensus/effect.ts";
import type { MemberNames } from "../contract/memberNames.ts";
import type { ElectionLine } from "./electionLog.ts";

/** @returns null for a note that is not about an election */
export function describeVote(
  { event: note, detail }: Note,
  names: Pick<MemberNames, "forWallet">,
): ElectionLine | null {
  const fields = { event: note, ...detail };
  const { leader: leaderWallet, successor } = detail;
  const leader = names.forWallet(String(leaderWallet));
  const vote = `no confidence in ${leader}, with ${names.forWallet(String(successor))} as successor`;
  switch (note) {
    case "leader-suspected": {
      const message = `${leader} ${describeFailure(detail)}: suspecting the leader`;
      return { event: "suspected", message, fields };
    }
    case "leader-resigned":
      return { event: "voted", message: `${leader} resigns: voting ${vote}`, fields };
    case "no-confidence-signed":
      return { event: "voted", message: `voted ${vote}`, fields };
    case "no-confidence-cast": {
      const message = `the election is taking long: sending the vote of ${vote}, directly to the chain`;
      return { event: "voted", message, fields };
    }
    case "no-confidence-withdrawn": {
      const message = `withdrew the vote of no confidence in ${leader}`;
      return { event: "withdrawn", message, fields };
    }
    default:
      return null;
  }
}

function describeFailure({ cause, waitedMs }: Note["detail"]): string {
  const duration = `${(Number(waitedMs) / 1_000).toFixed(1)} s`;
  if (cause === "cannot-pay") return "cannot pay for the cold start";
  if (cause === "silent") return `has been silent for ${duration}`;
  if (cause === "endpoint-unreachable") {
    return `has not responded at its client endpoint for ${duration}`;
  }
  return `has not been serving for ${duration}`;
}
