/** Rules about the owner's recoveries (protocol.md, section 16). */
import type { Rule } from "./rule.ts";

export const declaredRecoveryRules: readonly Rule[] = [
  {
    name: "mandates go on after a recovery",
    section: "16.1",
    edits: [
      { file: "contract/roster.ts", find: "mandate(lastMandate + 1)", replace: "mandate(1)" },
    ],
    threatens: "safety",
  },
  {
    name: "a recovery clears the anchor",
    section: "16.1",
    edits: [
      {
        file: "contract/recoveries.ts",
        find: "nextSlot: before.nextSlot,",
        replace: "nextSlot: before.nextSlot, anchor: before.anchor,",
      },
    ],
    threatens: "safety",
  },
  {
    name: "a leader takes a term above the abandoned ones",
    section: "16.2",
    edits: [{ file: "leadership/takeover.ts", find: "getBaseTerm(view)", replace: "0" }],
    threatens: "safety",
  },
  {
    name: "nobody promises an abandoned term",
    section: "16.2",
    edits: [
      {
        file: "leadership/promises.ts",
        find: "isAbandonedTerm(view, claim.term)",
        replace: "false",
      },
    ],
    threatens: "safety",
  },
  {
    name: "a leader stops when it reads a recovery",
    section: "16.3",
    edits: [
      { file: "step.ts", find: "leaveAbandonedTerm(withMandate)", replace: "stay(withMandate)" },
    ],
    threatens: "safety",
  },
  {
    name: "a replica with an abandoned log follows nobody",
    section: "16.4",
    edits: [{ file: "leadership/promises.ts", find: "hasAbandonedLog(replica)", replace: "false" }],
    threatens: "safety",
  },
];
