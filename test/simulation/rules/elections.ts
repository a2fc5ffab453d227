/** Rules about elections that the contract has not recorded (protocol.md, section 13). */
import type { Rule } from "./rule.ts";

export const electionRules: readonly Rule[] = [
  {
    name: "a certificate takes effect without the chain",
    section: "13.1",
    edits: [
      {
        file: "leadership/unrecordedElections.ts",
        find: "nowMs - suspicion.quorumMs < setup.chainWaitMs",
        replace: "true",
      },
    ],
    threatens: "liveness",
  },
  {
    name: "an unrecorded leader can be replaced",
    section: "13.1",
    edits: [
      { file: "state/elections.ts", find: "unrecordedMax = 100", replace: "unrecordedMax = 1" },
    ],
    threatens: "liveness",
  },
  {
    name: "elections wait for the chain with CHAIN_WAIT_MS=forever",
    section: "13.2",
    edits: [
      {
        file: "leadership/unrecordedElections.ts",
        find: "if (setup.chainWaitMs === null) return stay(replica);",
        replace: "",
      },
    ],
    threatens: "safety",
  },
  {
    name: "replicas accept the elections of their peers",
    section: "13.3",
    edits: [
      {
        file: "leadership/unrecordedElections.ts",
        find: "isPreferred(view, merged, own) ?",
        replace: "false ?",
      },
    ],
    threatens: "liveness",
  },
  {
    name: "members submit an election until it is recorded",
    section: "13.4",
    edits: [{ file: "leadership/recording.ts", find: "nowMs < attempt.dueMs", replace: "true" }],
    threatens: "liveness",
  },
  {
    name: "an expiring certificate is signed again",
    section: "13.5",
    edits: [
      {
        file: "leadership/recording.ts",
        find: "if (needsRenewal(replica, view, election))",
        replace: "if (false)",
      },
    ],
    threatens: "liveness",
  },
  {
    name: "a member that cannot renew a certificate votes on the chain",
    section: "13.5",
    edits: [
      { file: "leadership/recording.ts", find: "nowMs < attempt.voteDueMs", replace: "true" },
    ],
    threatens: "liveness",
  },
  {
    name: "a deposed leader hands over if too few members may vote",
    section: "13.5",
    edits: [
      { file: "leadership/recording.ts", find: "leader === setup.self.member", replace: "false" },
    ],
    threatens: "liveness",
  },
  {
    name: "the contract overrules unrecorded elections",
    section: "13.6",
    edits: [
      { file: "state/elections.ts", find: " || !leadsThrough(accepted, recorded)", replace: "" },
    ],
    threatens: "liveness",
  },
  {
    name: "the election of a revoked successor is dropped",
    section: "13.6",
    edits: [
      {
        file: "state/elections.ts",
        find: "chainView.revoked.includes(successor)",
        replace: "false",
      },
    ],
    threatens: "liveness",
  },
  {
    name: "replicas prefer the same of two elections",
    section: "13.7",
    edits: [
      {
        file: "leadership/unrecordedElections.ts",
        find: "return at >= 0 &&",
        replace: "return false &&",
      },
    ],
    threatens: "liveness",
  },
  {
    name: "a replica that cannot read the chain borrows a view",
    section: "13.8",
    edits: [
      {
        file: "leadership/borrowedView.ts",
        find: "!hasWaitedForView(replica, 1))",
        replace: "true)",
      },
    ],
    threatens: "liveness",
  },
  {
    name: "members resolve a split vote without the chain",
    section: "13.10",
    edits: [{ file: "leadership/splitVotes.ts", find: "!isOverdue", replace: "true" }],
    threatens: "liveness",
  },
  {
    name: "a leader takes a higher term at once for a deposed leader that restarted",
    section: "4.7",
    edits: [
      { file: "leadership/takeover.ts", find: "? termRaisedMs", replace: "? blockedBy.sinceMs" },
    ],
    threatens: "liveness",
  },
  {
    name: "a leader that cannot pay for a cold start is replaced at once",
    section: "8.19",
    edits: [
      { file: "leadership/emptyWallets.ts", find: 'canElect ? "replace" : null', replace: "null" },
    ],
    threatens: "liveness",
  },
];
