/** What a node reports about the contract's newest recovery. */
import { readAwaitedRecovery } from "../../stateMachine/backup/recovery.ts";
import type { NodeStatus } from "../api/status.ts";
import type { Member } from "../memberTypes.ts";

export function getRecoveryStatus(member: Member | null): Pick<NodeStatus, "recovery"> {
  const recovery = member?.recovery() ?? null;
  if (member === null || recovery === null) return {};
  const { number, revision, backupTimeMs } = recovery;
  return { recovery: { number, isComplete: findAwaited(member) === null, revision, backupTimeMs } };
}

/** @returns null unless this member waits for the declared backup */
export function describeAwaitedBackup(member: Member | null): string | null {
  const awaited = member && findAwaited(member);
  if (awaited === null) return null;
  const { number, revision, backupTimeMs } = awaited;
  return `recovery ${number} waits for the backup of revision ${revision}, taken at ${new Date(backupTimeMs).toISOString()}: run the command with --recover again if it was interrupted`;
}

/** @returns what an old member waits for; null for any other node */
export function describeAbandonment(member: Pick<Member, "isAbandoned"> | null): string | null {
  if (member?.isAbandoned() !== true) return null;
  return "nothing: a recovery has ended this membership, and its wallet cannot register again. Stop this node. Until you delete its disk, `dstack-cluster backup --last-signed` can export the abandoned state";
}

function findAwaited({ replicated }: Member) {
  return replicated.read((_store, _moment, lookup) => readAwaitedRecovery(lookup));
}
