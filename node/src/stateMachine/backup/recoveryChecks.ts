/** The leader's checks of a restore's commands during a recovery. They take the place of root's permission. */
import type { RestoreCommand } from "./commands.ts";
import type { RestoreProgress } from "./progress.ts";
import { isDeclaredTicket, type KnownRecovery } from "./recovery.ts";

/**
 * @param awaited by the leader's own view, which may differ from that of the member that has checked the endorsement
 * @returns null if the command may run
 */
export function findRecoveryRefusal(
  awaited: KnownRecovery | null,
  command: RestoreCommand & { readonly ticketHash: string },
  progress: RestoreProgress | null,
): string | null {
  const plan = command.step === "begin" ? command.plan : progress;
  if (awaited === null)
    return plan?.origin.recovery === undefined ? null : "the leader has not read the recovery yet";
  if (!awaited.isJoined) return "this member belongs to the cluster that the recovery has ended";
  const isDeclaredPlan =
    plan?.origin.recovery?.number === awaited.number &&
    plan.staged?.signed?.stateHash === awaited.checkpoint.stateHash;
  if (!isDeclaredPlan || !isDeclaredTicket(awaited, command.ticketHash))
    return describeOtherBackup(awaited);
  if (command.step === "switch" && command.lostCount !== awaited.lostKeys)
    return `the owner has declared ${awaited.lostKeys} keys without a value, and this restore has ${command.lostCount}: repeat it with --start-over`;
  const isSwitched = progress !== null && progress.staging === undefined;
  if (command.step === "begin" && command.startsOver && isSwitched)
    return "the members have confirmed the backup's keys, so this recovery cannot start over: repeat the command without --start-over";
  return null;
}

export function describeOtherBackup(recovery: KnownRecovery): string {
  return `this cluster restores only what its owner has declared: expected the unchanged backup of revision ${recovery.revision}`;
}
