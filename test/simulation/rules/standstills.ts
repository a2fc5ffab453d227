/** Rules without which a connected majority stops, although nothing is lost. */
import type { Edit, Rule } from "./rule.ts";

/** This check also backs up other rules about changes of members. */
export const changesWithoutReaders: Edit = {
  file: "leadership/membershipChanges.ts",
  find: "isQuorumOfEach([roster, after], new Set(able))",
  replace: "true",
};

export const standstillRules: readonly Rule[] = [
  {
    name: "a permit can name a member whose removal is not committed",
    section: "10.13",
    edits: [{ file: "leadership/omittedMembers.ts", find: "isReadByAll(id)", replace: "false" }],
    threatens: "liveness",
  },
  {
    name: "a leader that cannot lead is replaced without the chain",
    section: "8.13",
    edits: [
      {
        file: "leadership/noConfidence.ts",
        find: "vote === undefined",
        replace: "vote === undefined || id === view.leader",
      },
      {
        file: "leadership/splitVotes.ts",
        find: "standing.find(hasGreatestLog)",
        replace: "standing.at(0)",
      },
    ],
    threatens: "liveness",
  },
  {
    name: "a replica whose endpoint is stuck borrows a view",
    section: "13.8",
    edits: [
      {
        file: "leadership/borrowedView.ts",
        find: "!hasWaitedForView(replica, 1))",
        replace: "!cannotReadChain(replica))",
      },
    ],
    threatens: "liveness",
  },
  {
    name: "members change only if enough of them can read the change",
    section: "11.6",
    edits: [changesWithoutReaders],
    threatens: "liveness",
  },
];
