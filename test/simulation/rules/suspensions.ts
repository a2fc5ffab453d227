/** Rules about suspensions (protocol.md, section 15). */
import type { Rule } from "./rule.ts";

export const suspensionRules: readonly Rule[] = [
  {
    name: "a suspension counts only with its proof",
    section: "15.2",
    edits: [
      {
        file: "state/membership.ts",
        find: "(id) => valid.get(id) === suspendedBoot",
        replace: "(id) => hasSuspension({ valid }, id)",
      },
    ],
    threatens: "safety",
  },
  {
    name: "only the greatest log says who is suspended",
    section: "15.3",
    edits: [
      { file: "leadership/omittedMembers.ts", find: "adopted === null ||", replace: "true ||" },
      {
        file: "leadership/omissibleMembers.ts",
        find: "suspended.includes(id) &&",
        replace: "logs.some((log) => log.suspended.includes(id)) &&",
      },
    ],
    threatens: "safety",
  },
  {
    name: "a cold start that names a member ends its suspension",
    section: "15.3",
    edits: [
      { file: "state/omissions.ts", find: ".every(isOmittedBy)", replace: ".every(() => true)" },
    ],
    threatens: "safety",
  },
  {
    name: "a quorum must confirm that no cold start has named the member",
    section: "15.3",
    edits: [{ file: "leadership/omittedMembers.ts", find: ".filter(isStillAbsent)", replace: "" }],
    threatens: "safety",
  },
  {
    name: "a late message does not make a suspended boot count",
    section: "15.4",
    edits: [
      {
        file: "replication/replicate.ts",
        find: "rejoinIndex > replica.commitIndex",
        replace: "false",
      },
      {
        file: "replication/replicate.ts",
        find: "heldIndex < follower.matchIndex",
        replace: "false",
      },
    ],
    threatens: "safety",
  },
];
