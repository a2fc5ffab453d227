/** Makes the contract list a process's boot, like the node's own enrolment. */

import type { ContractView } from "../../../node/src/consensus/state/contractView.ts";
import type { BootKey, MemberId } from "../../../node/src/consensus/state/ids.ts";
import { withToken } from "../contract/recoveries.ts";
import { register, reregister } from "../contract/roster.ts";
import { fastDigest } from "../digest.ts";
import { isInPlay } from "../faults/taint.ts";
import type { Process } from "../process/process.ts";
import type { World } from "./world.ts";

/**
 * Registers the boot, or replaces the boot of a pending member. A full member that restarts rejoins by the log
 * instead.
 */
export function enrol(world: World, process: Process, view: ContractView): void {
  const { chain, enrolled, hosts } = world;
  const { site, boot, name } = process;
  if (enrolled.has(boot.bootKey) || hosts[site]?.purpose !== "serving") return;
  const listed = listedBoot(view, boot.member);
  if (listed !== undefined && (listed === boot.bootKey || isCounted(view, boot.member))) {
    enrolled.add(boot.bootKey);
    return;
  }
  const own = { id: boot.member, bootKey: boot.bootKey };
  chain.send(site, {
    name: `registration of ${name}`,
    call: withToken(
      world.recoveries,
      (listed === undefined ? register : reregister)(own, fastDigest),
    ),
    onMined: () => onRegistered(world, process),
  });
}

function onRegistered(world: World, process: Process): void {
  const { oracle, hosts, enrolled } = world;
  const host = hosts[process.site];
  // If no roster that matters lists the member, nothing that it promised before matters either.
  if (host !== undefined && !isInPlay(world, host)) host.rightDisk = process.disk;
  oracle.registered(process.boot.bootKey);
  enrolled.add(process.boot.bootKey);
  process.input({ kind: "registered" });
}

function isCounted({ mandate: term, roster }: ContractView, member: MemberId): boolean {
  return term > 0 && roster.members.some(({ id }) => id === member);
}

function listedBoot({ roster, pending }: ContractView, member: MemberId): BootKey | undefined {
  return [...roster.members, ...pending].find(({ id }) => id === member)?.bootKey;
}
