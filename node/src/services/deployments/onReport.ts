/** Applies a member's heartbeat to the replicated state. */
import type { Timer } from "../../framework/service.ts";
import { scheduleReconcile } from "./placement.ts";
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

/** Maximum number of images per log entry, which also holds their deployments. Members send the rest again. */
const imagesMax = 32;

export function onReport(
  c: DeploymentTables,
  by: string,
  heartbeat: Heartbeat,
  reconcileTimer: Timer<null>,
): void {
  const { beat, endpoint, capacity, sealed, reason, replicas, gone, images, silent } = heartbeat;
  const before = c.members.get(by);
  const slot = c.cluster.slots[by] ?? null;
  const name = c.cluster.names?.[by] ?? before?.name;
  const boot = parseBootId(beat);
  const isNewBoot = before === undefined || parseBootId(before.beat) !== boot;
  const heardSince = isNewBoot ? c.index : before.heardSince;
  const standing = before?.standing ?? "member";
  const reported = {
    slot,
    ...(name === undefined ? {} : { name }),
    member: by,
    endpoint,
    capacity,
    sealed,
    reason,
    beat,
    heardSince,
    silentMs: 0,
    standing,
  };
  c.members.set(by, reported);
  const isChanged =
    (before?.silentMs ?? lostMs) >= lostMs ||
    before?.reason !== reason ||
    before?.sealed?.memoryMb !== sealed?.memoryMb ||
    before?.capacity?.cpu !== capacity?.cpu ||
    before?.capacity?.memoryMb !== capacity?.memoryMb;
  let hasChanged = isChanged;
  for (const [replicaKey, report] of Object.entries(replicas)) {
    const replica = c.replicas.get(replicaKey);
    // A lost replica was already replaced. What is left of it is stopped, whatever the member says.
    if (replica?.member !== by || replica.state === "lost") continue;
    const state = replica.wanted ? report.state : "stopping";
    const updated = { ...replica, ...report, state, boot: replica.boot ?? boot };
    if (replica.state !== state) {
      c.replicas.set(replicaKey, { ...updated, sinceMs: c.now });
      const { id, deployment, member } = replica;
      recordEvent(c, deployment, { replica: id, member, state, text: report.reason });
      applyHealthReport(c, replica, { ...report, state });
      hasChanged = true;
    } else c.replicas.set(replicaKey, updated);
  }
  for (const replicaKey of gone) {
    const replica = c.replicas.get(replicaKey);
    if (replica?.member !== by) continue;
    // Another boot was heard just before. It may have started the replica since this boot last checked.
    if (replica.atMostOnce && isNewBoot) continue;
    c.replicas.delete(replicaKey);
    hasChanged = true;
  }
  applyVolumeReports(c, by, heartbeat);
  for (const [name, image] of Object.entries(images).slice(0, imagesMax)) {
    hasChanged = applyImageReport(c, by, name, image) || hasChanged;
  }
  const hasStandingChanged = updateStandings(c);
  if (applySilenceReports(c, silent) || hasStandingChanged || hasChanged)
    scheduleReconcile(c, reconcileTimer);
}

function applyVolumeReports(
  c: DeploymentTables,
  by: string,
  { replicas, deletedVolumes = [] }: Heartbeat,
): void {
  for (const [replicaKey, { state, exitCode }] of Object.entries(replicas)) {
    const replica = c.replicas.get(replicaKey);
    if (replica?.member === by && (state === "healthy" || exitCode !== null)) markUsed(c, replica);
  }
  for (const key of deletedVolumes) {
    const volume = c.volumes.get(key);
    if (volume?.member === by && !volume.wanted) c.volumes.delete(key);
  }
}

/**
 * Updates each member's standing, because changes on the contract trigger nothing here.
 * @returns whether anything changed
 */
function updateStandings(c: DeploymentTables): boolean {
  const { members, departing } = c.cluster;
  const currentStanding = (member: string): Member["standing"] => {
    if (!members.includes(member)) return "removed";
    return departing.includes(member) ? "departing" : "member";
  };
  const changed = [...c.members.entries()].flatMap(([, changedMember]) => {
    const standing = currentStanding(changedMember.member);
    return standing === changedMember.standing ? [] : [{ ...changedMember, standing }];
  });
  for (const changedMember of changed) c.members.set(changedMember.member, changedMember);
  return changed.length > 0;
}

function applyHealthReport(
  c: DeploymentTables,
  { deployment: name, generation }: Replica,
  replica: Pick<Replica, "state" | "exitCode">,
): void {
  const deployment = c.deployments.get(name);
  if (deployment?.generation !== generation || deployment.wasHealthy) return;
  if (isHealthyOrDone(replica, deployment.spec))
    c.deployments.set(name, { ...deployment, wasHealthy: true });
}

/** @returns whether anything changed */
function applyImageReport(
  c: DeploymentTables,
  member: string,
  name: string,
  { generation, image, reason }: Heartbeat["images"][string],
): boolean {
  const deployment = c.deployments.get(name);
  if (deployment?.generation !== generation || deployment.image !== null) return false;
  const isChanged = setWaiting(c, name, reason);
  if (image !== null) c.deployments.set(name, { ...deployment, image });
  else if (!isChanged) return false;
  recordEvent(c, name, { member, text: reason ?? `${deployment.spec.image} is ${image}` });
  return true;
}

/** @returns whether anything changed */
function applySilenceReports(c: DeploymentTables, silent: Heartbeat["silent"]): boolean {
  const longer = Object.entries(silent).flatMap(([member, { beat, ms }]) => {
    const known = c.members.get(member);
    // The reporting member may have seen less than this leader.
    return known?.beat === beat && ms > known.silentMs ? [{ ...known, silentMs: ms }] : [];
  });
  for (const member of longer satisfies readonly Member[]) c.members.set(member.member, member);
  return longer.length > 0;
}
