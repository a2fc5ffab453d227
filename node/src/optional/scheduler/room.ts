/** Tracks the remaining capacity of a worker, or of a group of workers, during planning. */
import type { Job, Worker } from "./types.ts";

/** Whole numbers, so that ten times a tenth of a CPU fits exactly into one. */
export type Amounts = {
  readonly milliCpu: number;
  readonly memoryMb: number;
  readonly vramMb: number;
};

export const zeroAmounts: Amounts = { milliCpu: 0, memoryMb: 0, vramMb: 0 };

export type Room = {
  readonly total: Amounts;
  readonly initial: Amounts;
  readonly initialReplicas: ReadonlyMap<string, number>;
  /** The capacity that remains after the jobs placed so far. */
  remaining: Amounts;
  /** null while it equals `initialReplicas`. */
  replicas: Map<string, number> | null;
};

export function toAmounts({ needs, vramMb }: Job): Amounts {
  return { milliCpu: toMilliCpu(needs.cpu), memoryMb: needs.memoryMb, vramMb };
}

export function createRoom(workers: readonly Worker[]): Room {
  const sum = (amount: (worker: Worker) => number): number =>
    workers.reduce((total, worker) => total + amount(worker), 0);
  const vramMb = sum((worker) => worker.vramMb);
  const names = workers.flatMap(({ replicas = [] }) => replicas);
  const initialReplicas = new Map<string, number>();
  for (const name of names) initialReplicas.set(name, (initialReplicas.get(name) ?? 0) + 1);
  const initial = {
    milliCpu: sum(({ free }) => toMilliCpu(free.cpu)),
    memoryMb: sum(({ free }) => free.memoryMb),
    vramMb,
  };
  const total = {
    milliCpu: sum((worker) => toMilliCpu(worker.total.cpu)),
    memoryMb: sum((worker) => worker.total.memoryMb),
    vramMb,
  };
  return { total, initial, initialReplicas, remaining: initial, replicas: null };
}

export function fits(needs: Amounts, { remaining }: Room): boolean {
  return (
    needs.milliCpu <= remaining.milliCpu &&
    needs.memoryMb <= remaining.memoryMb &&
    needs.vramMb <= remaining.vramMb
  );
}

export function countReplicas(room: Room, replicaOf: string): number {
  return (room.replicas ?? room.initialReplicas).get(replicaOf) ?? 0;
}

export function resetRoom(room: Room): void {
  room.remaining = room.initial;
  room.replicas = null;
}

export function allocate(room: Room, needs: Amounts, replicaOf: string | undefined): void {
  room.remaining = {
    milliCpu: room.remaining.milliCpu - needs.milliCpu,
    memoryMb: room.remaining.memoryMb - needs.memoryMb,
    vramMb: room.remaining.vramMb - needs.vramMb,
  };
  if (replicaOf === undefined) return;
  room.replicas ??= new Map(room.initialReplicas);
  room.replicas.set(replicaOf, countReplicas(room, replicaOf) + 1);
}

/** @returns 0 to 1: the free share of CPU or memory, whichever is scarcer, after `needs` are taken too */
export function freeShare({ total, remaining }: Room, needs: Amounts): number {
  return Math.min(
    (remaining.milliCpu - needs.milliCpu) / Math.max(total.milliCpu, 1),
    (remaining.memoryMb - needs.memoryMb) / Math.max(total.memoryMb, 1),
  );
}

export function toMilliCpu(cpu: number): number {
  return Math.round(cpu * 1000);
}
