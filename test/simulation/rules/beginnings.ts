/** Rules about the beginning of a log (protocol.md, 2.7, 4.12, 4.15, 5.8 and 10.9). */
import type { Rule } from "./rule.ts";

export const beginningRules: readonly Rule[] = [
  {
    name: "a log counts only if it began on the contract",
    section: "2.7",
    edits: [
      {
        file: "state/beginning.ts",
        find: "return beginning === noHash || view?.beginnings.includes(beginning) === true;",
        replace: "return true;",
      },
      {
        file: "state/beginning.ts",
        find: "if (former === noHash || former !== newest) return follows(former);",
        replace: "return former !== noHash || follows(former);",
      },
    ],
    threatens: "safety",
  },
  {
    name: "the contract takes a cold start only behind a beginning that it keeps",
    section: "2.6",
    edits: [
      {
        file: "contract/mandates.ts",
        find: "beginnings.includes(former)",
        replace: "beginnings.length > 0",
      },
    ],
    threatens: "safety",
  },
  {
    name: "only promises count whose log began on the contract",
    section: "4.12",
    edits: [
      {
        file: "leadership/takeover.ts",
        find: ".filter(({ beginning }) => isKnownBeginning(view, beginning))",
        replace: "",
      },
      // Rule 17.6 ignores the commit index of such a promise too.
      {
        file: "leadership/takeover.ts",
        find: "findProvedCommitIndex(membership, candidate)",
        replace: "candidate.commitIndex",
      },
    ],
    threatens: "safety",
  },
  {
    name: "an empty log begins only with whom the contract names",
    section: "4.15",
    edits: [
      {
        file: "leadership/takeover.ts",
        find: "return isBegunBy(view, beginning, setup.digest);",
        replace: 'return beginning === "0".repeat(64) || isBegunBy(view, beginning, setup.digest);',
      },
    ],
    threatens: "safety",
  },
  {
    name: "nobody follows a leader whose log did not begin on the contract",
    section: "5.8",
    edits: [
      {
        file: "leadership/promises.ts",
        find: "beginning === membership.beginning || isKnownBeginning(view, beginning)",
        replace: "true",
      },
    ],
    threatens: "safety",
  },
  {
    name: "a cold start goes on with the log that it follows",
    section: "10.9",
    edits: [
      {
        file: "leadership/takeover.ts",
        find: "return isBegunBy(view, beginning, setup.digest);",
        replace: 'return beginning !== "0".repeat(64) || isBegunBy(view, beginning, setup.digest);',
      },
    ],
    threatens: "safety",
  },
  {
    name: "a view proves the cold start that it shows",
    section: "10.9",
    edits: [
      {
        file: "state/beginning.ts",
        find: "return [noHash, ...view.beginnings.slice(0, -1)].some(follows);",
        replace: "return true;",
      },
      // Rule 17.4 refuses such a cold start too, unless the log ends with a cold term-start.
      {
        file: "leadership/voidColdStarts.ts",
        find: "adopted.coldIndex !== last.index",
        replace: "false",
      },
    ],
    threatens: "safety",
  },
  {
    name: "a cold start waits until the chain has confirmed it",
    section: "10.9",
    edits: [
      {
        file: "leadership/takeover.ts",
        find: " || !view.confirmed) return false;",
        replace: ") return false;",
      },
      {
        file: "leadership/promises.ts",
        find: 'beginsLog ? "unconfirmed" : null',
        replace: "null",
      },
    ],
    threatens: "liveness",
  },
];
