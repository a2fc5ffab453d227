/** Rules about restarts and rejoining (protocol.md, sections 3 and 7). */
import type { Edit, Rule } from "./rule.ts";

/** A second check behind other rules: a boot that replaces another by an entry counts only once this is committed. */
const heirsCountAtOnce: Edit = {
  file: "state/membership.ts",
  find: "return isValid && (membership.succeededAt.get(member) ?? 0) <= committed;",
  replace: "return isValid;",
};

/** Another second check: an active leader counts no boot of a member while that member's rejoin is not committed. */
export const rejoiningMembersCount: Edit = {
  file: "replication/replicate.ts",
  find: "rejoinIndex > replica.commitIndex",
  replace: "false",
};

export const recoveryRules: readonly Rule[] = [
  {
    name: "the promise on a disk binds every later boot",
    section: "3.9",
    edits: [
      {
        file: "leadership/promises.ts",
        find: "const { promised, view } = replica;",
        replace:
          'const { view, status } = replica; const promised = status === "normal" ? replica.promised : null;',
      },
    ],
    threatens: "safety",
  },
  {
    name: "a member that is listed again keeps the boot that spoke for it",
    section: "3.3",
    edits: [
      {
        file: "state/membership.ts",
        find: "const known = cold ? undefined : validBootInLog(membership, member.id);",
        replace: "const known = cold ? undefined : membership.valid.get(member.id);",
      },
      heirsCountAtOnce,
    ],
    threatens: "safety",
  },
  {
    name: "a removed member keeps its boot until that is settled",
    section: "3.5",
    edits: [
      {
        file: "state/membership.ts",
        find: "outgoing: new Map(before.filter(([id]) => !valid.has(id))),",
        replace: "outgoing: new Map(),",
      },
    ],
    threatens: "safety",
  },
  {
    name: "a former boot that an entry puts back is recovering",
    section: "3.8",
    edits: [
      {
        file: "replication/bootStatus.ts",
        find: "if (valid === bootKey) return (membership.succeededAt.get(member) ?? 0) <= commitIndex;",
        replace: "if (valid === bootKey) return true;",
      },
      heirsCountAtOnce,
    ],
    threatens: "safety",
  },
  {
    name: "a boot counts in place of another once that is committed",
    section: "4.12",
    edits: [heirsCountAtOnce],
    threatens: "safety",
  },
  {
    name: "recovering nodes do not promise",
    section: "3.8",
    edits: [
      {
        file: "leadership/promises.ts",
        find: 'if (status === "normal") return null;',
        replace: "if (status !== null) return null;",
      },
      { file: "leadership/takeover.ts", find: 'bootStatus === "normal"', replace: "true" },
      heirsCountAtOnce,
    ],
    threatens: "safety",
  },
  {
    name: "recovering nodes do not count as acks",
    section: "3.8",
    edits: [
      {
        file: "replication/replicate.ts",
        find: 'status === "normal" && validBoot(',
        replace: "validBoot(",
      },
      rejoiningMembersCount,
    ],
    threatens: "safety",
  },
  {
    name: "a boot key is named once",
    section: "7.4",
    edits: [
      {
        file: "replication/replicate.ts",
        find: "if (!mayRejoin(replica.membership, from)) return stay(replica);",
        replace: "",
      },
      { file: "replication/replicate.ts", find: "named.has(from.bootKey) || ", replace: "" },
    ],
    threatens: "safety",
  },
  {
    name: "the rejoin quorum leaves the member out",
    section: "7.5",
    edits: [
      {
        file: "replication/bootStatus.ts",
        find: "namedAt !== undefined && namedAt <= replica.commitIndex",
        replace: "namedAt !== undefined",
      },
      rejoiningMembersCount,
    ],
    threatens: "safety",
  },
  {
    name: "a boot that finds itself replaced ends",
    section: "7.6",
    edits: [
      {
        file: "replication/bootStatus.ts",
        find: "return (membership.namedAt.get(member) ?? 0) <= commitIndex;",
        replace: "return false;",
      },
    ],
    threatens: "liveness",
  },
];
