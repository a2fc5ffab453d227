/** Faults that releases have had or could have, as edits that bring them about. The simulation must find each of them. */
import type { Edit } from "../rules/rule.ts";
import {
  guardsHold,
  nothingLeaks,
  ownersAreApart,
  threeGuesses,
  watchMissesNothing,
  watchResumes,
} from "./tenants/invariants.ts";

export type Fix = {
  /** The rule that the fix keeps. */
  readonly name: string;
  /** Their paths are under node/src. */
  readonly edits: readonly Edit[];
  /** The invariant that breaks without it. */
  readonly protects: string;
  /** Only runs with tenants can find the fault. */
  readonly needsTenants?: true;
  /** A seed that has found the fault. The search starts there, and goes on if the code has changed that run. */
  readonly foundBySeed?: number;
};

export const fixes: readonly Fix[] = [
  {
    name: "a frame is not freed while the log has one of its entries",
    foundBySeed: 80,
    protects: "nothing throws",
    edits: [
      {
        file: "runtime/freeDroppedEntries.ts",
        find: "if (!inUse.has(bytes.buffer)) free(bytes);",
        replace: "free(bytes);",
      },
    ],
  },
  {
    name: "a long read checks before each page that its revision is kept",
    foundBySeed: 2,
    protects: "a read gets etcd's response",
    edits: [
      {
        file: "stateMachine/etcd/range.ts",
        find: "if (!isKept(reading.data, revision))",
        replace: "if (false)",
      },
    ],
  },
  {
    name: "a disk that has lost data is marked",
    foundBySeed: 149,
    protects: "no committed write is lost",
    edits: [
      {
        file: "storage/damageMark.ts",
        find: "names.length === 0 ? null : shortHash(names.join())",
        replace: "null",
      },
    ],
  },
  {
    name: "a restarted member answers only once it has applied its log",
    foundBySeed: 16,
    protects: "no read goes back in time",
    edits: [
      {
        file: "runtime/state/caughtUp.ts",
        find: "replicated.appliedIndex() >= namingIndexOf(current)",
        replace: "true",
      },
    ],
  },
  {
    name: "a grant starts the lease's time",
    protects: "no lease ends early",
    edits: [
      {
        file: "stateMachine/etcd/leases.ts",
        find: "transaction.leaseTimes.renew(lease, ttl);\n  if (isLong(ttl)) recordGrant",
        replace:
          "if (transaction.leaseTimes.remaining(lease) === null) renew(transaction, lease, ttl);\n" +
          "  if (isLong(ttl)) recordGrant",
      },
    ],
  },
  {
    name: "a lease's time stops while no quorum confirms the leader",
    foundBySeed: 29,
    protects: "a lease survives an outage",
    edits: [
      {
        file: "runtime/calls/currentLeader.ts",
        find: "return atMs - indexHeldByQuorum([leadership.roster], ackTimes);",
        replace: "return 0;",
      },
    ],
  },
  {
    name: "a lease expires only if a quorum has confirmed the leader after its end",
    foundBySeed: 98,
    protects: "a lease survives an outage",
    edits: [
      {
        file: "runtime/lib/servingClock.ts",
        find: "const confirmedMs = servingMs - unconfirmedMs;",
        replace: "const confirmedMs = servingMs;",
      },
    ],
  },
  {
    name: "clients have time to reconnect after an outage",
    foundBySeed: 233,
    protects: "a lease survives an outage",
    edits: [
      {
        file: "runtime/lib/servingClock.ts",
        find: "isInGrace ? confirmedMs - graceMs : confirmedMs",
        replace: "confirmedMs",
      },
    ],
  },
  {
    name: "a watch that is ahead of its member gets no progress report",
    foundBySeed: 3,
    protects: "a watch's progress never goes back",
    edits: [
      {
        file: "http/etcd/watchProgress.ts",
        find: "(watch) === revisions.data",
        replace: "(watch) >= revisions.data",
      },
    ],
  },
  {
    name: "deletions count as history",
    foundBySeed: 6,
    protects: "only a full store refuses a put",
    edits: [
      {
        file: "store/keyspace.ts",
        find: "if (isDeletion(version)) countHistory(space, version, sign);",
        replace: "",
      },
      {
        file: "store/keyspace.ts",
        find: "countHistory(space, deletion, -1);",
        replace: "",
      },
    ],
  },
  {
    name: "a value from the disk is checked against its hash",
    foundBySeed: 2,
    protects: "a read gets etcd's response",
    edits: [
      {
        file: "storage/storeFiles/valueReader.ts",
        find: 'hash("sha256", bytes, "binary") === version.valueHash',
        replace: "bytes.length === sizeInFile(version)",
      },
    ],
  },
  {
    name: "a member verifies a snapshot's values before it gives up its own",
    foundBySeed: 34,
    protects: "a value of which a member has an intact copy is never lost",
    edits: [
      {
        file: "storage/storeFiles/snapshotCopy.ts",
        find: "held instanceof StoredVersion && held.valueHash === sent.valueHash",
        replace: "false",
      },
      {
        file: "storage/storeFiles/copyValues.ts",
        find: "if (matchesValueHash(version, bytes)) found",
        replace: "found",
      },
      {
        file: "storage/storeFiles/copyValues.ts",
        find: "decodeValue(version, stored);",
        replace: "decodeValue(version, stored) ?? stored;",
      },
    ],
  },
  {
    name: "files stay until a later manifest is durable",
    protects: "only real damage is reported",
    edits: [
      {
        file: "storage/storeFiles/retention.ts",
        find: "[durable, ...kept,",
        replace: "[...kept,",
      },
    ],
  },
  {
    name: "a member that lacks a private service still seals its timers",
    protects: nothingLeaks,
    needsTenants: true,
    edits: [
      {
        file: "runtime/backup/privateRecords.ts",
        find: "known.get(name)?.isPrivate !== false",
        replace: "declareProtection(services).get(name)?.isPrivate === true",
      },
    ],
  },
  {
    name: "a leader that lacks a service still guards its tables",
    foundBySeed: 55,
    protects: guardsHold,
    needsTenants: true,
    edits: [
      {
        file: "stateMachine/owners/protection.ts",
        find: "[...services.values()]",
        replace: "[...declared.values()]",
      },
    ],
  },
  {
    name: "an app cannot fill the store",
    foundBySeed: 35,
    protects: ownersAreApart,
    needsTenants: true,
    edits: [
      {
        file: "stateMachine/owners/shares.ts",
        find: "if (addedBytes <= 0) return;",
        replace:
          'if (addedBytes <= 0) return;\nif (owner.startsWith("apps/") && !isFull(context.store, context.quota)) return;',
      },
    ],
  },
  {
    name: "the effects of a dead webhook cannot fill the store",
    foundBySeed: 15,
    protects: ownersAreApart,
    needsTenants: true,
    edits: [
      {
        file: "framework/charging.ts",
        find: "const { space, key, value } = write;",
        replace:
          'const { space, key, value } = write;\nif (key.startsWith("service/effect/")) continue;',
      },
    ],
  },
  {
    name: "a private service's call is committed before it runs",
    foundBySeed: 20,
    protects: threeGuesses,
    needsTenants: true,
    edits: [
      {
        file: "runtime/memberStore.ts",
        find: "queuesCalls: true",
        replace: "queuesCalls: false",
      },
    ],
  },
  {
    name: "a private service's call is refused for lack of space only before it runs",
    foundBySeed: 130,
    protects: threeGuesses,
    needsTenants: true,
    edits: [
      {
        file: "framework/charging.ts",
        find: "if (isAtShare && !mayOverdraw) throw createShareError(transaction, tenant);",
        replace: "if (isAtShare) return null;",
      },
      {
        file: "framework/command.ts",
        find: "const isPublic = !hasPrivateFields(service);",
        replace: "const isPublic = true;",
      },
    ],
  },
  {
    name: "an app's watch skips the compacted changes of other keys",
    foundBySeed: 10,
    protects: watchResumes,
    needsTenants: true,
    edits: [
      {
        file: "stateMachine/private/resumeWatch.ts",
        find: "!isAppKey(interval.from)",
        replace: "true",
      },
    ],
  },
  {
    name: "an app's watch resumes at a member that has fetched a snapshot",
    foundBySeed: 110,
    protects: watchResumes,
    needsTenants: true,
    edits: [
      {
        file: "storage/storeFiles/snapshotCopy.ts",
        find: "...manifest,",
        replace: "at: manifest.at,",
      },
    ],
  },
  {
    name: "an app's watch does not skip a compacted put",
    foundBySeed: 20,
    protects: watchMissesNothing,
    needsTenants: true,
    edits: [
      {
        file: "stateMachine/private/resumeWatch.ts",
        find: "else next = Math.min",
        replace:
          "else if (isDeletion(version) || version.modRevision >= compacted) next = Math.min",
      },
    ],
  },
  {
    name: "an app's watch does not skip a compacted deletion",
    foundBySeed: 10,
    protects: watchMissesNothing,
    needsTenants: true,
    edits: [
      {
        file: "store/keyspace.ts",
        find: "recordDeletion(space.compactedDeletions, version);",
        replace: "",
      },
    ],
  },
  {
    name: "an app's watch does not skip a deletion from before a snapshot",
    foundBySeed: 45,
    protects: watchMissesNothing,
    needsTenants: true,
    edits: [
      {
        file: "storage/storeFiles/readIndex.ts",
        find: "store.data.compactedDeletions = copyDeletionRecord(deletions);",
        replace: "",
      },
    ],
  },
];
