/** Ten ordinary outages. Every system under test goes through the same steps, whatever its number of members. */
import type { OutageSystem } from "./systems.ts";

/** Positions of members, as the outage begins. */
export type Roles = {
  readonly leader: number;
  readonly follower: number;
  /** Another follower. If a member stays down, it is this one. */
  readonly last: number;
  readonly running: readonly number[];
};

export type Outage = {
  readonly name: string;
  /** The outage begins once a follower has been down for long enough to be suspended. */
  readonly isOneDown?: true;
  /** Why the cluster may have to wait. */
  readonly reasonToWait?: string;
  inject(system: OutageSystem, roles: Roles): Promise<void>;
};

export const outages: readonly Outage[] = [
  {
    name: "The leader is killed",
    inject: (system, { leader }) => crash(system, [leader]),
  },
  {
    name: "The leader and a follower are killed",
    inject: (system, { leader, follower }) => crash(system, [leader, follower]),
  },
  {
    name: "Power cut",
    inject: (system, { running }) => crash(system, running),
  },
  {
    name: "One is down, a follower is killed",
    isOneDown: true,
    inject: (system, { follower }) => crash(system, [follower]),
  },
  {
    name: "One is down, the leader reboots",
    isOneDown: true,
    inject: (system, { leader }) => reboot(system, leader),
  },
  {
    name: "One is down, power cut",
    isOneDown: true,
    inject: (system, { running }) => crash(system, running),
  },
  {
    name: "Power cut, and one does not return",
    reasonToWait:
      "The absent member is not suspended, and may hold writes that old disks of the others lack.",
    async inject(system, { running, last }) {
      const returning = running.filter((position) => position !== last);
      await Promise.all([system.signal(last, "SIGKILL"), crash(system, returning)]);
    },
  },
  {
    name: "One stops before another has rejoined",
    reasonToWait:
      "The stopped and the rejoining member are a quorum of three. They may have committed writes that only the absent one still holds.",
    async inject(system, { follower, last }) {
      await reboot(system, follower);
      await system.signal(last, "SIGTERM");
    },
  },
  {
    name: "No chain, the leader is killed",
    async inject(system, { leader }) {
      await system.setChainReachable?.(false);
      await crash(system, [leader]);
    },
  },
  {
    name: "No chain, two followers are killed",
    reasonToWait:
      "No quorum has stayed up, and only the contract can show that a cold start is genuine.",
    async inject(system, { follower, last }) {
      await system.setChainReachable?.(false);
      await crash(system, [follower, last]);
    },
  },
];

/** Kills the members, and starts them again at once. */
async function crash(system: OutageSystem, positions: readonly number[]): Promise<void> {
  await Promise.all(positions.map((position) => system.signal(position, "SIGKILL")));
  await Promise.all(positions.map((position) => system.restart(position)));
}

async function reboot(system: OutageSystem, position: number): Promise<void> {
  await system.signal(position, "SIGTERM");
  await system.restart(position);
}
