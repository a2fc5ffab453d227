/** Rules about anchors when all hosts are bad (protocol.md, section 17), and earlier ones on which these rely. */
import type { Rule } from "./rule.ts";

export const anchorRules: readonly Rule[] = [
  {
    name: "only one log anchors between two cold starts",
    section: "17.1",
    edits: [
      {
        file: "contract/checkpoints.ts",
        find: "changesLog && !before.mayChangeLog",
        replace: "false",
      },
    ],
    threatens: "safety",
  },
  {
    name: "no leader adopts an overtaken log",
    section: "17.2",
    edits: [
      {
        file: "leadership/takeover.ts",
        find: "findOvertaking(replica, membership.beginning, last)",
        replace: "null",
      },
    ],
    threatens: "safety",
  },
  {
    name: "no member accepts a cold start behind an overtaken log",
    section: "17.2",
    edits: [
      {
        file: "checkpoints/anchors.ts",
        find: "findOvertaking(replica, former, last)",
        replace: "null",
      },
    ],
    threatens: "safety",
  },
  {
    name: "no member signs an overtaken log",
    section: "17.2",
    edits: [
      {
        file: "checkpoints/checkpointSignatures.ts",
        find: "isOvertaken(replica, logBeginning)",
        replace: "false",
      },
    ],
    threatens: "safety",
  },
  {
    name: "the leader of an overtaken log stops",
    section: "17.2",
    edits: [{ file: "step.ts", find: "mustStop ?", replace: "false ?" }],
    threatens: "safety",
  },
  {
    name: "the anchored log follows no overtaken leader",
    section: "17.2",
    edits: [
      { file: "leadership/promises.ts", find: "refuseOvertaken(replica, claim)", replace: "null" },
    ],
    threatens: "safety",
  },
  {
    name: "no boot promises for a void cold start",
    section: "17.3",
    edits: [
      {
        file: "leadership/promises.ts",
        find: "refuseVoidColdStart(replica, from, claim.mandate)",
        replace: "null",
      },
    ],
    threatens: "safety",
  },
  {
    name: "a boot passes over only a cold start that it has read",
    section: "17.3",
    edits: [
      {
        file: "leadership/promises.ts",
        find: "refuseUnreadColdStart(replica, claim)",
        replace: "null",
      },
    ],
    threatens: "safety",
  },
  {
    name: "a cold start is void if its log has gone on",
    section: "17.4",
    edits: [
      {
        file: "leadership/voidColdStarts.ts",
        find: "adopted.coldIndex !== last.index",
        replace: "false",
      },
    ],
    threatens: "safety",
  },
  {
    name: "a cold start is void for a boot that has lost its beginning",
    section: "17.4",
    edits: [
      {
        file: "step.ts",
        find: "voidIfLeft(replica, handle(replica, input))",
        replace: "handle(replica, input)",
      },
    ],
    threatens: "safety",
  },
  {
    name: "a cold start is void if the log lacks its earlier term-start",
    section: "17.4",
    edits: [
      {
        file: "leadership/voidColdStarts.ts",
        find: "membership.beginning === newest ||",
        replace: "",
      },
    ],
    threatens: "safety",
  },
  {
    name: "a cold start is void if the former log has gone on",
    section: "17.4",
    edits: [
      {
        file: "leadership/voidColdStarts.ts",
        find: "adopted.newestBeginning === newest",
        replace: "false",
      },
      // This check of 17.3 stops the same cold starts.
      {
        file: "leadership/promises.ts",
        find: "refuseVoidColdStart(replica, from, claim.mandate)",
        replace: "null",
      },
    ],
    threatens: "safety",
  },
  {
    name: "a cold start without a suspended member is void after a later term",
    section: "17.4",
    edits: [
      {
        file: "leadership/voidColdStarts.ts",
        find: "requestedColdStarts.get(newest) ?? last.term",
        replace: "last.term",
      },
    ],
    threatens: "safety",
  },
  {
    name: "a boot does not count while it is behind the log that it left",
    section: "17.5",
    edits: [{ file: "state/forks.ts", find: "isGreater(leftAt, log.last)", replace: "false" }],
    threatens: "safety",
  },
  {
    name: "a promise does not count if its log was passed over",
    section: "17.5",
    edits: [
      { file: "leadership/takeover.ts", find: "!isGreater(candidate.last, last)", replace: "true" },
    ],
    threatens: "safety",
  },
  {
    name: "a follower commits only once it has reached the leader's beginning",
    section: "17.6",
    edits: [
      {
        file: "replication/follow.ts",
        find: "hasReachedBeginning(withEntries, message.beginning, matchIndex)",
        replace: "true",
      },
    ],
    threatens: "safety",
  },
  {
    name: "a promise's commit index counts only within its beginning",
    section: "17.6",
    edits: [
      {
        file: "leadership/takeover.ts",
        find: "findProvedCommitIndex(membership, candidate)",
        replace: "candidate.commitIndex",
      },
    ],
    threatens: "safety",
  },
  {
    name: "a forwarded write's response counts only in its own term",
    section: "17.6",
    edits: [
      { file: "replication/commit.ts", find: "replica.promised?.term === term", replace: "true" },
    ],
    threatens: "safety",
  },
  {
    name: "no snapshot ends in inherited entries",
    section: "17.7",
    edits: [
      {
        file: "replication/snapshotTransfer.ts",
        find: "!maySnapshotAt(replica, index)",
        replace: "false",
      },
    ],
    threatens: "safety",
  },
  {
    name: "no checkpoint from before a cold start is signed under its name",
    section: "17.7",
    edits: [
      {
        file: "checkpoints/checkpointSignatures.ts",
        find: "checkpoint.index < replica.membership.coldIndex",
        replace: "false",
      },
    ],
    threatens: "safety",
  },
  {
    name: "entries lead through the last compacted one",
    section: "17.8",
    edits: [
      {
        file: "replication/follow.ts",
        find: "entries[before.index - previous.index - 1]?.hash !== before.hash",
        replace: "false",
      },
    ],
    threatens: "safety",
  },
  {
    name: "a cold start is carried out only in its own mandate",
    section: "10.9",
    edits: [
      {
        file: "leadership/takeover.ts",
        find: "leadership.cold && view.coldMandate !== view.mandate",
        replace: "false",
      },
    ],
    threatens: "safety",
  },
  {
    name: "only the log decides when a removed member loses its boot",
    section: "3.5",
    edits: [
      {
        file: "state/membership.ts",
        find: "rosters: membership.rosters.slice(current)",
        replace: "rosters: membership.rosters.slice(current), outgoing: new Map()",
      },
    ],
    threatens: "safety",
  },
  {
    name: "no snapshot ends with a removal",
    section: "3.6",
    edits: [
      {
        file: "replication/snapshotTransfer.ts",
        find: "membershipAt(replica, index).outgoing.size === 0",
        replace: "true",
      },
    ],
    threatens: "safety",
  },
];
