/** Applies a member's heartbeat to the replicated state. */
import type { Timer } from "../../framework/service.ts";
import { haveAllReported, scheduleReconcile } from "./placement.ts";
import { isHealthyOrDone } from "./rollout.ts";
import { lostMs } from "./silence.ts";
import {
  type DeploymentTables,
  type Heartbeat,
  type Member,
  parseBootId,
  type Replica,
  recordEvent,
  setWaiting,
} from "./tables.ts";
import { markUsed } from "./volumes.ts";

/**
 * The maximum number of resolved images per log entry, because the entry also contains their deployments. Members
 * resend the remaining images.
 */
const imagesMax = 32;

export function onReport(
  context: DeploymentTables,
  reporter: string,
  heartbeat: Heartbeat,
  reconcileTimer: Timer<null>,
): void {
  const { beat, endpoint, capacity, sealed, reason, replicas, gone, images, silent } = heartbeat;
  const previous = context.members.get(reporter);
  const slot = context.cluster.slots[reporter] ?? null;
  const name = context.cluster.names?.[reporter] ?? previous?.name;
  const boot = parseBootId(beat);
  const isNewBoot = previous === undefined || parseBootId(previous.beat) !== boot;
  const heardSince = isNewBoot ? context.index : previous.heardSince;
  const standing = previous?.standing ?? "member";
  const reported = {
    slot,
    ...(name === undefined ? {} : { name }),
    member: reporter,
    endpoint,
    capacity,
    sealed,
    reason,
    beat,
    heardSince,
    silentMs: 0,
    standing,
  };
  context.members.set(reporter, reported);
  // Ends the wait of `reconcileOnceReported`.
  if (previous === undefined && haveAllReported(context)) context.isLookDue.delete();
  const hasMemberChanged =
    (previous?.silentMs ?? lostMs) >= lostMs ||
    previous?.reason !== reason ||
    previous?.sealed?.memoryMb !== sealed?.memoryMb ||
    previous?.capacity?.cpu !== capacity?.cpu ||
    previous?.capacity?.memoryMb !== capacity?.memoryMb;
  let hasChanged = hasMemberChanged;
  for (const [replicaKey, report] of Object.entries(replicas)) {
    const replica = context.replicas.get(replicaKey);
    // A lost replica has already been replaced. It is stopped regardless of what the member reports.
    if (replica?.member !== reporter || replica.state === "lost") continue;
    const state = replica.wanted ? report.state : "stopping";
    const updated = { ...replica, ...report, state, boot: replica.boot ?? boot };
    if (replica.state !== state) {
      context.replicas.set(replicaKey, { ...updated, sinceMs: context.now });
      const { id, deployment, member } = replica;
      recordEvent(context, deployment, { replica: id, member, state, text: report.reason });
      applyHealthReport(context, replica, { ...report, state });
      hasChanged = true;
    } else context.replicas.set(replicaKey, updated);
  }
  for (const replicaKey of gone) {
    const replica = context.replicas.get(replicaKey);
    if (replica?.member !== reporter) continue;
    // The previous heartbeat came from another boot, which may have started the replica since this boot last checked.
    if (replica.atMostOnce && isNewBoot) continue;
    context.replicas.delete(replicaKey);
    hasChanged = true;
  }
  applyVolumeReports(context, reporter, heartbeat);
  for (const [name, image] of Object.entries(images).slice(0, imagesMax)) {
    hasChanged = applyImageReport(context, reporter, name, image) || hasChanged;
  }
  const hasStandingChanged = updateStandings(context);
  if (applySilenceReports(context, silent) || hasStandingChanged || hasChanged)
    scheduleReconcile(context, reconcileTimer);
}

function applyVolumeReports(
  context: DeploymentTables,
  reporter: string,
  { replicas, deletedVolumes = [] }: Heartbeat,
): void {
  for (const [replicaKey, { state, exitCode }] of Object.entries(replicas)) {
    const replica = context.replicas.get(replicaKey);
    if (replica?.member === reporter && (state === "healthy" || exitCode !== null))
      markUsed(context, replica);
  }
  for (const key of deletedVolumes) {
    const volume = context.volumes.get(key);
    if (volume?.member === reporter && !volume.wanted) context.volumes.delete(key);
  }
}

/**
 * Updates each member's status on the contract. This is done on each heartbeat, because changes on the contract do not
 * notify this service.
 * @returns whether anything changed
 */
function updateStandings(context: DeploymentTables): boolean {
  const { members, departing } = context.cluster;
  const currentStanding = (member: string): Member["standing"] => {
    if (!members.includes(member)) return "removed";
    return departing.includes(member) ? "departing" : "member";
  };
  const changed = [...context.members.entries()].flatMap(([, changedMember]) => {
    const standing = currentStanding(changedMember.member);
    return standing === changedMember.standing ? [] : [{ ...changedMember, standing }];
  });
  for (const changedMember of changed) context.members.set(changedMember.member, changedMember);
  return changed.length > 0;
}

function applyHealthReport(
  context: DeploymentTables,
  { deployment: name, generation }: Replica,
  replica: Pick<Replica, "state" | "exitCode">,
): void {
  const deployment = context.deployments.get(name);
  if (deployment?.generation !== generation || deployment.wasHealthy) return;
  if (isHealthyOrDone(replica, deployment.spec))
    context.deployments.set(name, { ...deployment, wasHealthy: true });
}

/** @returns whether anything changed */
function applyImageReport(
  context: DeploymentTables,
  member: string,
  name: string,
  { generation, image, reason }: Heartbeat["images"][string],
): boolean {
  const deployment = context.deployments.get(name);
  if (deployment?.generation !== generation || deployment.image !== null) return false;
  const isChanged = setWaiting(context, name, reason);
  if (image !== null) context.deployments.set(name, { ...deployment, image });
  else if (!isChanged) return false;
  recordEvent(context, name, { member, text: reason ?? `${deployment.spec.image} is ${image}` });
  return true;
}

/** @returns whether anything changed */
function applySilenceReports(context: DeploymentTables, silent: Heartbeat["silent"]): boolean {
  const updatedMembers = Object.entries(silent).flatMap(([member, { beat, ms }]) => {
    const silentMember = context.members.get(member);
    // Ignore the report if it is about an older heartbeat than the latest one that this leader has recorded.
    return silentMember?.beat === beat && ms > silentMember.silentMs
      ? [{ ...silentMember, silentMs: ms }]
      : [];
  });
  for (const member of updatedMembers satisfies readonly Member[])
    context.members.set(member.member, member);
  return updatedMembers.length > 0;
}
