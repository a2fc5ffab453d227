/** Applies a member's sign of life to the state. */
import type { Timer } from "../../framework/service.ts";
import { lookSoon } from "./placement.ts";
import { isWell } from "./rollout.ts";
import { lostMs } from "./silence.ts";
import {
  type Books,
  bootOf,
  type Member,
  note,
  type Replica,
  type Sign,
  setWaiting,
} from "./tables.ts";
import { markUsed } from "./volumes.ts";

/** Most images in one log entry, which also holds their deployments. Members repeat the rest. */
const imagesMax = 32;

export function onReport(c: Books, by: string, sign: Sign, look: Timer<null>): void {
  const { beat, endpoint, capacity, sealed, reason, replicas, gone, images, silent } = sign;
  const before = c.members.get(by);
  const slot = c.cluster.slots[by] ?? null;
  const name = c.cluster.names?.[by] ?? before?.name;
  const boot = bootOf(beat);
  const isNewBoot = before === undefined || bootOf(before.beat) !== boot;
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
  const isNews =
    (before?.silentMs ?? lostMs) >= lostMs ||
    before?.reason !== reason ||
    before?.sealed?.memoryMb !== sealed?.memoryMb ||
    before?.capacity?.cpu !== capacity?.cpu ||
    before?.capacity?.memoryMb !== capacity?.memoryMb;
  let hasChanged = isNews;
  for (const [place, report] of Object.entries(replicas)) {
    const replica = c.replicas.get(place);
    // A lost replica was already replaced. What is left of it is stopped, whatever the member says.
    if (replica?.member !== by || replica.state === "lost") continue;
    const state = replica.wanted ? report.state : "stopping";
    const updated = { ...replica, ...report, state, boot: replica.boot ?? boot };
    if (replica.state !== state) {
      c.replicas.set(place, { ...updated, sinceMs: c.now });
      const { id, deployment, member } = replica;
      note(c, deployment, { replica: id, member, state, text: report.reason });
      hearOfHealth(c, replica, { ...report, state });
      hasChanged = true;
    } else c.replicas.set(place, updated);
  }
  for (const place of gone) {
    const replica = c.replicas.get(place);
    if (replica?.member !== by) continue;
    // Another boot was heard just before. It may have begun the replica since this one looked.
    if (replica.atMostOnce && isNewBoot) continue;
    c.replicas.delete(place);
    hasChanged = true;
  }
  hearOfVolumes(c, by, sign);
  for (const [name, image] of Object.entries(images).slice(0, imagesMax)) {
    hasChanged = hearOfImage(c, by, name, image) || hasChanged;
  }
  const isLeft = seeWhoLeaves(c);
  if (hearOfSilence(c, silent) || isLeft || hasChanged) lookSoon(c, look);
}

function hearOfVolumes(c: Books, by: string, { replicas, deletedVolumes = [] }: Sign): void {
  for (const [place, { state, exitCode }] of Object.entries(replicas)) {
    const replica = c.replicas.get(place);
    if (replica?.member === by && (state === "healthy" || exitCode !== null)) markUsed(c, replica);
  }
  for (const key of deletedVolumes) {
    const volume = c.volumes.get(key);
    if (volume?.member === by && !volume.wanted) c.volumes.delete(key);
  }
}

/** Changes of the contract trigger nothing here. @returns whether anything changed */
function seeWhoLeaves(c: Books): boolean {
  const { members, departing } = c.cluster;
  const standingOf = (member: string): Member["standing"] => {
    if (!members.includes(member)) return "removed";
    return departing.includes(member) ? "departing" : "member";
  };
  const changed = [...c.members.entries()].flatMap(([, changedMember]) => {
    const standing = standingOf(changedMember.member);
    return standing === changedMember.standing ? [] : [{ ...changedMember, standing }];
  });
  for (const changedMember of changed) c.members.set(changedMember.member, changedMember);
  return changed.length > 0;
}

function hearOfHealth(
  c: Books,
  { deployment: name, generation }: Replica,
  replica: Pick<Replica, "state" | "exitCode">,
): void {
  const deployment = c.deployments.get(name);
  if (deployment?.generation !== generation || deployment.wasHealthy) return;
  if (isWell(replica, deployment.spec))
    c.deployments.set(name, { ...deployment, wasHealthy: true });
}

/** @returns whether anything changed */
function hearOfImage(
  c: Books,
  member: string,
  name: string,
  { generation, image, reason }: Sign["images"][string],
): boolean {
  const deployment = c.deployments.get(name);
  if (deployment?.generation !== generation || deployment.image !== null) return false;
  const isNews = setWaiting(c, name, reason);
  if (image !== null) c.deployments.set(name, { ...deployment, image });
  else if (!isNews) return false;
  note(c, name, { member, text: reason ?? `${deployment.spec.image} is ${image}` });
  return true;
}

/** @returns whether anything changed */
function hearOfSilence(c: Books, silent: Sign["silent"]): boolean {
  const longer = Object.entries(silent).flatMap(([member, { beat, ms }]) => {
    const known = c.members.get(member);
    // The reporting member may have seen less than this leader.
    return known?.beat === beat && ms > known.silentMs ? [{ ...known, silentMs: ms }] : [];
  });
  for (const member of longer satisfies readonly Member[]) c.members.set(member.member, member);
  return longer.length > 0;
}
