/** Rules about promises and takeovers (protocol.md, sections 3 and 4). */
import type { Rule } from "./rule.ts";

export const takeoverRules: readonly Rule[] = [
  {
    name: "a promise names the leader's boot",
    section: "4.3",
    edits: [
      {
        file: "leadership/promises.ts",
        find: "promised?.term === inTerm && promised.leaderBootKey === to.bootKey",
        replace: "promised?.term === inTerm",
      },
    ],
    threatens: "safety",
  },
  {
    name: "a promise refuses lower terms",
    section: "4.4",
    edits: [
      {
        file: "leadership/promises.ts",
        find: "promised === null || promised.term < claim.term",
        replace: "true",
      },
    ],
    threatens: "safety",
  },
  {
    name: "a promise is durable before it leaves",
    section: "4.4",
    edits: [
      {
        file: "leadership/promises.ts",
        find: 'after: "durable",\n    message: {\n      kind: "promise"',
        replace: 'after: "now",\n    message: {\n      kind: "promise"',
      },
    ],
    threatens: "safety",
  },
  {
    name: "an append binds like a promise",
    section: "4.4",
    edits: [
      {
        file: "gate.ts",
        find: "promiseTo(replica, from, claim.term)",
        replace: 'claim.kind === "prepare" ? promiseTo(replica, from, claim.term) : stay(replica)',
      },
    ],
    threatens: "safety",
  },
  {
    name: "a leader that is refused takes a term above that promise",
    section: "4.7",
    edits: [
      {
        file: "leadership/takeover.ts",
        find: "isBound && isPlausible",
        replace: "false",
      },
    ],
    threatens: "liveness",
  },
  {
    name: "promises come from a quorum",
    section: "4.8",
    edits: [
      {
        file: "leadership/takeover.ts",
        find: "return isQuorumOfEach(rosters, members)",
        replace: "return members.size > 0",
      },
    ],
    threatens: "safety",
  },
  {
    name: "the greatest log is adopted",
    section: "4.9",
    edits: [
      {
        file: "state/greatestLog.ts",
        find: "isGreater(b.last, a.last)",
        replace: "isGreater(a.last, b.last)",
      },
    ],
    threatens: "safety",
  },
  {
    name: "stale boots are not counted in promises",
    section: "4.12",
    edits: [
      {
        file: "state/membership.ts",
        find: "const isValid = validBoot(membership, roster, member) === bootKey;",
        replace: "const isValid = validBoot(membership, roster, member) !== undefined;",
      },
    ],
    threatens: "safety",
  },
  {
    name: "the log changes only once the promises are enough",
    section: "4.13",
    edits: [
      {
        file: "leadership/takeover.ts",
        find: "return stay({ ...replica, leadership: { ...leadership, provisionalLog } });",
        replace:
          "return entries.length > 0 ? mergeEntries(replica, entries) : truncateAfter(replica, last.index);",
      },
    ],
    threatens: "safety",
  },
  {
    name: "joint quorums of every roster in play",
    section: "4.14",
    edits: [
      {
        file: "leadership/takeover.ts",
        find: "...dropReplacedRosters(membership, Math.min(knownCommitIndex, last.index)).rosters.map(\n      ({ roster }) => roster,\n    ),",
        replace: "",
      },
    ],
    threatens: "safety",
  },
];
