/** The moves that change the contract: those of the hosts, the operators and the owner. */
import { countRecoveries, isSeated } from "../contract/ledger.ts";
import { declareRecovery } from "../contract/recoveries.ts";
import { leave, revoke } from "../contract/roster.ts";
import { letterOf, memberAt } from "../names.ts";
import { type Adversary, advance, keep, pickGroup, pickRecent } from "./adversary.ts";
import { listAnchorable, mine, submitAnchor } from "./chain.ts";
import { enrol, found, isActive, run } from "./hosts.ts";
import { give } from "./process.ts";
import type { Group } from "./world.ts";

const sitesPerCluster = 6;

export function anchorAny({ world, random }: Adversary): void {
  const anchorable = listAnchorable(world);
  if (anchorable.length > 0) submitAnchor(world, pickRecent(random, anchorable));
}

export function mineLate({ world, random }: Adversary): void {
  const valid = world.withheld.filter(({ call }) => call(world.head.ledger, world.nowMs) !== null);
  if (valid.length > 0 && mine(world, random.pick(valid))) world.counts["late transactions"] += 1;
}

/** A host asks its leader to stop, which then resigns. */
export function changeLeader(adversary: Adversary): void {
  const group = pickGroup(adversary);
  const successor = adversary.random.pick(group).boot.member;
  for (const leader of group.filter(isActive))
    give(adversary.world, leader, { kind: "step-down", successor });
  awaitMandate(adversary, group, 4);
}

/** The node may have been a member before, and may still have its disk. */
export function addMember(adversary: Adversary): void {
  const { world, random, backups } = adversary;
  const { ledger } = world.head;
  const member = memberAt(
    countRecoveries(ledger) * sitesPerCluster + random.integer(0, sitesPerCluster - 1),
  );
  if (isSeated(ledger, member) || ledger.revoked.has(member)) return;
  const others = pickGroup(adversary).filter(({ boot }) => boot.member !== member);
  awaitMandate(adversary, [...others, enrol(world, member, random.pick(backups).get(member))], 12);
}

export function removeMember(adversary: Adversary): void {
  const { world, random } = adversary;
  const { roster, departing, revoked } = world.head.ledger;
  const staying = roster.members.filter(({ id }) => !departing.has(id) && !revoked.has(id));
  if (staying.length < 2) return;
  const { id } = random.pick(staying);
  const call = staying.length > 3 && random.chance(0.3) ? revoke(id) : leave(id);
  mine(world, { name: `departure of ${letterOf(id)}`, call });
  awaitMandate(adversary, pickGroup(adversary), 12);
}

function awaitMandate(adversary: Adversary, group: Group, ticks: number): void {
  const { world, random } = adversary;
  const { mandate } = world.head.ledger;
  const hasBegun = run(world, group, { ticks, until: () => world.head.ledger.mandate > mandate });
  if (hasBegun && random.chance(0.8)) advance(adversary, group, { ticks: 8 });
  keep(adversary, group);
}

export function recover(adversary: Adversary): void {
  const { world, random } = adversary;
  if (world.head.ledger.anchor === null) return;
  if (!mine(world, { name: "recovery", call: declareRecovery(1, random.pick([1, 3])) })) return;
  const group = found(world, sitesPerCluster);
  advance(adversary, group, { ticks: 8 });
  keep(adversary, group);
}
