/** The workers and jobs of one plan, in a fixed order, and how jobs are assigned to them. */

import { findEligibleHosts } from "./requirements.ts";
import { type Amounts, allocate, createRoom, type Room, resetRoom, toAmounts } from "./room.ts";
import { createMeritCalculator, type Host } from "./score.ts";
import type { Job, Worker } from "./types.ts";

export type Board = {
  /** The first task chooses first. */
  readonly tasks: readonly Task[];
  readonly rooms: readonly Room[];
};

export type Task = {
  readonly job: Job;
  readonly needs: Amounts;
  /** The workers able to do it, busy or not, by address; or why there are none. */
  readonly hosts: readonly Host[] | string;
};

/** The host for each task; null if it waits. */
export type Layout = readonly (Host | null)[];

export function createBoard(workers: readonly Worker[], jobs: readonly Job[]): Board {
  const inOrder = workers.toSorted((a, b) => compare(a.address, b.address));
  const merits = createMeritCalculator(inOrder);
  const groups = new Map(
    [...Map.groupBy(inOrder, ({ group }) => group)].map(([name, members]) => [
      name,
      createRoom(members),
    ]),
  );
  const hosts = inOrder.map((worker): Host => {
    const own = createRoom([worker]);
    return { worker, merits: merits(worker), own, group: groups.get(worker.group) ?? own };
  });
  const tasks = jobs
    .toSorted((a, b) => b.priority - a.priority || a.startByMs - b.startByMs || compare(a.id, b.id))
    .map((job) => ({ job, needs: toAmounts(job), hosts: findEligibleHosts(job, hosts) }));
  return { tasks, rooms: [...new Set(hosts.flatMap(({ own, group }) => [own, group]))] };
}

export type Choose = (task: Task, hosts: readonly Host[], index: number) => Host | null;

/**
 * Places one task after the other. The rooms keep the resulting state until the next call.
 *
 * @param choose returns one of the hosts with room for the task
 */
export function layOut({ tasks, rooms }: Board, choose: Choose): Layout {
  for (const room of rooms) resetRoom(room);
  return tasks.map((task, index) => {
    if (typeof task.hosts === "string") return null;
    const host = choose(task, task.hosts, index);
    if (host === null) return null;
    for (const room of [host.own, host.group]) allocate(room, task.needs, task.job.replicaOf);
    return host;
  });
}

/** Independent of the locale, because all members have to get the same order. */
function compare(a: string, b: string): number {
  return a < b ? -1 : a > b ? 1 : 0;
}
