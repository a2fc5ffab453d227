/** What is true in the model's world. None of it comes from the code under test. */
import { quorumSize } from "../../../../node/src/consensus/state/quorum.ts";
import { getMemberName, type ModelCvm } from "../bed/world.ts";
import { listMachines, type Story } from "./story.ts";

/** The CVMs that the operator has not given up. */
export function listKeptCvms({ bed, abandoned }: Story): readonly ModelCvm[] {
  return bed.world.cvms.filter((cvm) => !abandoned.has(getMemberName(cvm)));
}

/** The machines that can take a new CVM. */
export function listUsableMachines(story: Story): readonly string[] {
  const { deadHosts, fullMachines } = story.bed.world.conditions;
  return listMachines(story).filter((name) => !deadHosts.has(name) && !fullMachines.has(name));
}

export function isLost({ bed: { world } }: Story, member: string): boolean {
  const cvm = world.cvms.find((one) => getMemberName(one) === member);
  return cvm === undefined || world.conditions.deadHosts.has(cvm.machine);
}

export function hasLostQuorum({ bed: { roster, world }, repairs }: Story): boolean {
  // The roster is still that of the cluster which the operator has given up.
  if (roster.recoveryCount < repairs.recoveries) return false;
  const alive = world.cvms.filter(({ machine }) => !world.conditions.deadHosts.has(machine));
  const left = roster.members.filter(({ wallet }) =>
    alive.some(({ identity }) => identity.wallet === wallet.toLowerCase()),
  );
  return roster.mandate > 0 && left.length < quorumSize(roster.members.length);
}

/** Whether new CVMs on these machines can complete a cluster that survives the loss of any one machine. */
export function canSpread(story: Story, size: number, machines: readonly string[]): boolean {
  const countMax = Math.max(1, size - quorumSize(size));
  const countOn = (name: string) =>
    listKeptCvms(story).filter(({ machine }) => machine === name).length;
  const room = machines.reduce((sum, name) => sum + countMax - countOn(name), 0);
  return (
    listMachines(story).every((name) => countOn(name) <= countMax) &&
    listKeptCvms(story).length + room >= size
  );
}
