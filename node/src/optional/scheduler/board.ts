/**
 * The board is the working state of one plan: its workers and jobs in a fixed order, and the capacity that is left as
 * jobs are assigned.
 */

import { findEligibleHosts } from "./requirements.ts";
import { type Amounts, allocate, createRoom, type Room, resetRoom, toAmounts } from "./room.ts";
import { createMeritCalculator, type Host } from "./score.ts";
import type { Job, Worker } from "./types.ts";

export type Board = {
  /** Tasks are placed in this order. */
  readonly tasks: readonly Task[];
  /** The remaining capacity of each worker and of each group. */
  readonly rooms: readonly Room[];
};

export type Task = {
  readonly job: Job;
  readonly needs: Amounts;
  /** The eligible workers, busy or not, sorted by address; or the reason why there are none. */
  readonly hosts: readonly Host[] | string;
};

/** The host of each task, by task index; null if the task has to wait. */
export type Layout = readonly (Host | null)[];

export function createBoard(workers: readonly Worker[], jobs: readonly Job[]): Board {
  const sortedWorkers = workers.toSorted((a, b) => compare(a.address, b.address));
  const computeMerits = createMeritCalculator(sortedWorkers);
  const groups = new Map(
    [...Map.groupBy(sortedWorkers, ({ group }) => group)].map(([name, members]) => [
      name,
      createRoom(members),
    ]),
  );
  const hosts = sortedWorkers.map((worker): Host => {
    const workerRoom = createRoom([worker]);
    return {
      worker,
      merits: computeMerits(worker),
      workerRoom,
      groupRoom: groups.get(worker.group) ?? workerRoom,
    };
  });
  const tasks = jobs
    .toSorted((a, b) => b.priority - a.priority || a.startByMs - b.startByMs || compare(a.id, b.id))
    .map((job) => ({ job, needs: toAmounts(job), hosts: findEligibleHosts(job, hosts) }));
  return {
    tasks,
    rooms: [...new Set(hosts.flatMap(({ workerRoom, groupRoom }) => [workerRoom, groupRoom]))],
  };
}

export type Choose = (task: Task, hosts: readonly Host[], index: number) => Host | null;

/**
 * Places the tasks one after another. The remaining capacity stays in `rooms` until the next call.
 *
 * @param choose returns one of the hosts that have room for the task
 */
export function layOut({ tasks, rooms }: Board, choose: Choose): Layout {
  for (const room of rooms) resetRoom(room);
  return tasks.map((task, index) => {
    if (typeof task.hosts === "string") return null;
    const host = choose(task, task.hosts, index);
    if (host === null) return null;
    for (const room of [host.workerRoom, host.groupRoom])
      allocate(room, task.needs, task.job.replicaOf);
    return host;
  });
}

/** Independent of the locale, because all members have to get the same order. */
function compare(a: string, b: string): number {
  return a < b ? -1 : a > b ? 1 : 0;
}
