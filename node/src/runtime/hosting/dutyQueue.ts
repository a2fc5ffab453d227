/** Chooses which timers and effects of services to run next. Each service has a share of its own. */
import { listEffectsAfter, listTimersDueBy, type PendingDuty } from "../../framework/duties.ts";
import type { Keyspace } from "../../store/keyspace.ts";

/** `untilMs` is when it may be tried, for the first time or again. While it is in progress, that is never. */
export type QueuedDuty = PendingDuty & {
  readonly group: string;
  attempts: number;
  untilMs: number;
};

/** Maximum number of timers, or effects, that one service can start in one turn of the event loop. */
const startsPerTurnMax = 64;
/**
 * Maximum number in progress per service. One that hangs blocks its place for its full
 * time, but only for its own service.
 */
const inFlightMax = 1_024;

export type DutyQueue = {
  /** Finds new effects and timers that are due. There may be very many effects, so each is read only once. */
  refresh(system: Keyspace, revision: number, wallMs: number): void;
  selectDue(nowMs: number): readonly QueuedDuty[];
  remove(id: string): void;
};

export function createDutyQueue(): DutyQueue {
  const all = new Map<string, QueuedDuty>();
  let lastEffect = "";

  return {
    refresh(system, revision, wallMs) {
      const effects = listEffectsAfter(lastEffect, system, revision);
      lastEffect = effects.at(-1)?.id ?? lastEffect;
      for (const duty of [...listTimersDueBy(wallMs, system, revision), ...effects]) {
        const { kind, id, service } = duty;
        if (all.has(id)) continue;
        all.set(id, { ...duty, group: `${kind} ${service}`, attempts: 0, untilMs: 0 });
      }
    },
    selectDue(nowMs) {
      const inFlight = new Map<string, number>();
      for (const { group, untilMs } of all.values()) {
        if (untilMs === Number.POSITIVE_INFINITY)
          inFlight.set(group, (inFlight.get(group) ?? 0) + 1);
      }
      const chosen: QueuedDuty[] = [];
      const started = new Map<string, number>();
      // Start with those that were not tried yet. Otherwise they would wait behind all that fail again and again.
      for (const isFirst of [true, false]) {
        for (const duty of all.values()) {
          if (duty.untilMs > nowMs || (duty.attempts === 0) !== isFirst) continue;
          const count = started.get(duty.group) ?? 0;
          if (count >= Math.min(startsPerTurnMax, inFlightMax - (inFlight.get(duty.group) ?? 0)))
            continue;
          started.set(duty.group, count + 1);
          chosen.push(duty);
        }
      }
      return chosen;
    },
    remove: (id) => void all.delete(id),
  };
}
