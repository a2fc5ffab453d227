/** Rules about cold starts (protocol.md, section 10). */
import type { Rule } from "./rule.ts";

export const coldStartRules: readonly Rule[] = [
  {
    name: "only boots that a cold start names may promise",
    section: "10.4",
    edits: [
      {
        file: "leadership/promises.ts",
        find: "listed === undefined || listed.bootKey === setup.self.bootKey",
        replace: "true",
      },
      {
        file: "leadership/takeover.ts",
        find: "leadership.cold ? isNamed(leadership, from) : ",
        replace: "leadership.cold || ",
      },
    ],
    threatens: "safety",
  },
  {
    name: "any boot may promise of a member that only an earlier roster lists",
    section: "10.4",
    edits: [
      {
        file: "replication/replicate.ts",
        find: "listed === undefined || listed.bootKey === bootKey",
        replace: "listed?.bootKey === bootKey",
      },
    ],
    threatens: "liveness",
  },
  {
    name: "only boots that a cold start names may count",
    section: "10.6",
    edits: [
      {
        file: "replication/replicate.ts",
        find: "return isNamed(leadership, boot);",
        replace: "return true;",
      },
    ],
    threatens: "safety",
  },
  {
    name: "a cold start needs promises from all",
    section: "10.5",
    edits: [
      {
        file: "leadership/takeover.ts",
        find: 'leadership.cold && replica.setup.coldStart === "all"',
        replace: "false",
      },
    ],
    threatens: "safety",
  },
  {
    name: "a cold start is committed once all hold it",
    section: "10.6",
    edits: [
      {
        file: "replication/replicate.ts",
        find: 'leadership.cold && leadership.stage === "starting" && setup.coldStart === "all"',
        replace: "false",
      },
    ],
    threatens: "safety",
  },
  {
    name: "a cold start checks the anchor",
    section: "10.8",
    edits: [
      {
        file: "leadership/takeover.ts",
        find: "cold ? findRollback(replica, { last, entries }) : null",
        replace: "null",
      },
      {
        file: "replication/follow.ts",
        find: "const refused = refuseColdStart(replica, message);",
        replace: "const refused = null;",
      },
    ],
    threatens: "safety",
  },
  {
    name: "a cold start needs an intact disk in every quorum",
    section: "10.11",
    edits: [
      {
        file: "leadership/takeover.ts",
        find: "cold && !isInEveryQuorum(jointRosters, intact)",
        replace: "false",
      },
      {
        file: "leadership/coldStart.ts",
        find: "findBlockingDisks(replica).length > 0",
        replace: "false",
      },
    ],
    threatens: "safety",
  },
  {
    name: "a log from before a committed cold start does not win",
    section: "10.12",
    edits: [{ file: "state/greatestLog.ts", find: "later.size === 0", replace: "true" }],
    threatens: "safety",
  },
];
