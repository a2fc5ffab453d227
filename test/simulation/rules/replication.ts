/** Rules about replication, snapshots, reads and checkpoints (protocol.md, sections 5, 6, 11 and 12). */
import { rejoiningMembersCount } from "./recovery.ts";
import type { Rule } from "./rule.ts";

export const replicationRules: readonly Rule[] = [
  {
    name: "followers match by hash",
    section: "5.1",
    edits: [
      {
        file: "replication/follow.ts",
        find: "local !== null && local.hash !== previous.hash",
        replace: "local !== null && local.index !== previous.index",
      },
    ],
    threatens: "safety",
  },
  {
    name: "entries are durable before the ack leaves",
    section: "5.2",
    edits: [
      {
        file: "replication/follow.ts",
        find: 'after: "durable",\n    message: {\n      kind: "ack"',
        replace: 'after: "now",\n    message: {\n      kind: "ack"',
      },
    ],
    threatens: "safety",
  },
  {
    name: "the leader's own count waits for its disk",
    section: "5.2",
    edits: [
      {
        file: "replication/replicate.ts",
        find: "reached.set(self.member, durableIndex(replica))",
        replace: "reached.set(self.member, replica.log.last.index)",
      },
    ],
    threatens: "safety",
  },
  {
    name: "a quorum holds what is committed",
    section: "5.3",
    edits: [
      {
        file: "replication/replicate.ts",
        find: ": indexHeldByQuorum(rosters, reached)",
        replace: ": Math.max(0, ...reached.values())",
      },
    ],
    threatens: "safety",
  },
  {
    name: "only entries of the own term are committed by counting",
    section: "5.3",
    edits: [
      {
        file: "replication/replicate.ts",
        find: "entryAt(replica.log, replicatedIndex)?.term !== leadership.term",
        replace: "false",
      },
    ],
    threatens: "safety",
  },
  {
    name: "stale boots are not counted as acks",
    section: "5.4",
    edits: [
      {
        file: "replication/replicate.ts",
        find: 'status === "normal" && validBoot(replica.membership, leadership.roster, member) === bootKey',
        replace:
          'status === "normal" && validBoot(replica.membership, leadership.roster, member) !== undefined',
      },
      rejoiningMembersCount,
    ],
    threatens: "safety",
  },
  {
    name: "the leader counts itself only if valid and normal",
    section: "5.4",
    edits: [
      {
        file: "replication/replicate.ts",
        find: "isCounted(replica, leadership, self, replica.status)",
        replace: "true",
      },
    ],
    threatens: "safety",
  },
  {
    name: "an installed snapshot keeps the entries that continue it",
    section: "6.3",
    edits: [
      {
        file: "replication/snapshotTransfer.ts",
        find: "const suffix = continues ? sliceEntries(replica.log, at.index, replica.log.last.index) : [];",
        replace: "const suffix: never[] = [];",
      },
    ],
    threatens: "safety",
  },
  {
    name: "reads confirm leadership",
    section: "9.1",
    edits: [
      {
        file: "replication/reads.ts",
        find: "!isQuorumOfEach([roster], confirmedBy(replica, leadership, round))",
        replace: "false",
      },
    ],
    threatens: "safety",
  },
  {
    name: "reads that arrive during a round share the next one",
    section: "9.2",
    edits: [
      {
        file: "replication/reads.ts",
        find: "const round = leadership.round + 1;",
        replace: "const round = leadership.round;",
      },
    ],
    threatens: "safety",
  },
  {
    name: "a follower's request replaces the round only if the two are a quorum",
    section: "9.3",
    edits: [
      {
        file: "replication/reads.ts",
        find: "!isQuorumOfEach([leadership.roster], confirmingMembers)",
        replace: "false",
      },
    ],
    threatens: "safety",
  },
  {
    name: "a checkpoint names the log that it is about",
    section: "12.5",
    edits: [
      {
        file: "checkpoints/checkpointSignatures.ts",
        find: "return nameOfLog(beginning, logBeginning, setup.digest);",
        replace: "return beginning;",
      },
    ],
    threatens: "safety",
  },
];
