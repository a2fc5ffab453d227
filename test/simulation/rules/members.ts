/** Rules about changes of members and leaders (protocol.md, sections 8 and 11). */
import type { Rule } from "./rule.ts";
import { changesWithoutReaders } from "./standstills.ts";

export const memberRules: readonly Rule[] = [
  {
    name: "a pending node is admitted once it has caught up",
    section: "11.2",
    edits: [
      {
        file: "leadership/membershipChanges.ts",
        find: "isLive && hasCaughtUp",
        replace: "isLive",
      },
    ],
    threatens: "liveness",
  },
  {
    name: "only who leaves is removed",
    section: "11.3",
    edits: [
      {
        file: "contract/mandates.ts",
        find: "if (!isLeaving(before, member.id)) return null;",
        replace: "",
      },
      changesWithoutReaders,
    ],
    threatens: "safety",
  },
  {
    name: "a member whose boot a quorum refuses is removed",
    section: "11.11",
    edits: [
      { file: "leadership/removals.ts", find: "isRefused(replica, view, id) ||", replace: "" },
    ],
    threatens: "liveness",
  },
  {
    name: "nobody is removed without whom the rest lack a quorum in touch",
    section: "11.4",
    edits: [
      {
        file: "leadership/membershipChanges.ts",
        find: "remaining.filter(({ id }) => live.has(id)).length >= quorumSize(remaining.length)",
        replace: "true",
      },
      changesWithoutReaders,
    ],
    threatens: "liveness",
  },
  {
    name: "a leader that is to go hands over",
    section: "11.5",
    edits: [{ file: "leadership/leaderTick.ts", find: " || shouldLeave", replace: "" }],
    threatens: "liveness",
  },
  {
    name: "members wait for the chain to confirm how their log begins",
    section: "8.3",
    edits: [
      {
        file: "leadership/stepDown.ts",
        find: 'if (isWaitingForChain(replica, view)) return wait("mandate-unconfirmed");',
        replace: "",
      },
      {
        file: "leadership/leaderMonitor.ts",
        find: "!isWaitingForChain(replica, view)",
        replace: "true",
      },
    ],
    threatens: "liveness",
  },
  {
    name: "a leader without a quorum hands over after the others could vote",
    section: "8.10",
    edits: [
      {
        file: "leadership/resignation.ts",
        find: "const timeoutsWithVotes = 3;",
        replace: "const timeoutsWithVotes = 1;",
      },
      {
        file: "leadership/noConfidence.ts",
        find: "isOverdue ? maybeHandOver",
        replace: "true ? maybeHandOver",
      },
    ],
    threatens: "liveness",
  },
  {
    name: "the holder of a log that could not be fetched is the successor",
    section: "8.11",
    edits: [
      {
        file: "leadership/stepDown.ts",
        find: 'successor.status === "normal" || cannotFetchLog || isRevoked',
        replace: 'successor.status === "normal" || isRevoked',
      },
    ],
    threatens: "liveness",
  },
];
