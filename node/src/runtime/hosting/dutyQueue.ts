/** Chooses which timers and effects of services to run next. Each service has its own limits. */
import { listEffectsAfter, listTimersDueBy, type PendingDuty } from "../../framework/duties.ts";
import type { Keyspace } from "../../store/keyspace.ts";
import type { Failure } from "./failures.ts";

/** `nextAttemptMs` is the earliest time of the duty's next attempt. It is infinite while an attempt is in progress. */
export type QueuedDuty = PendingDuty & {
  readonly group: string;
  /** When this leader found the duty, in milliseconds since the Unix epoch. */
  readonly foundMs: number;
  attempts: number;
  failures: number;
  lastFailure: Failure | null;
  nextAttemptMs: number;
};

/** Maximum number of timers, or effects, that one service can start in one turn of the event loop. */
const startsPerTurnMax = 64;
/**
 * Maximum number of timers, or effects, in progress per service. A duty that hangs counts towards this limit until it
 * times out, but affects only its own service.
 */
const inFlightMax = 1_024;

export type DutyQueue = {
  /** Finds new effects and timers that are due. There may be very many effects, so each is read only once. */
  refresh(system: Keyspace, revision: number, wallMs: number): void;
  selectDue(nowMs: number): readonly QueuedDuty[];
  /** Effects are in the order in which they were started. */
  list(): readonly QueuedDuty[];
  remove(id: string): void;
  /**
   * An empty queue, in which duties that are found again continue their backoff. A duty that blocks the event loop may
   * have cost this member its term, and would otherwise cost it every later one too.
   */
  forNextTerm(): DutyQueue;
};

export function createDutyQueue(earlierDuties: readonly QueuedDuty[] = []): DutyQueue {
  const dutiesById = new Map<string, QueuedDuty>();
  const earlierById = new Map(earlierDuties.map((duty) => [duty.id, duty]));
  let lastEffectId = "";

  return {
    refresh(system, revision, wallMs) {
      const effects = listEffectsAfter(lastEffectId, system, revision);
      lastEffectId = effects.at(-1)?.id ?? lastEffectId;
      for (const duty of [...listTimersDueBy(wallMs, system, revision), ...effects]) {
        const { kind, id, service } = duty;
        if (dutiesById.has(id)) continue;
        const { attempts = 0, nextAttemptMs = 0 } = earlierById.get(id) ?? {};
        dutiesById.set(id, {
          ...duty,
          group: `${kind} ${service}`,
          foundMs: wallMs,
          attempts,
          failures: 0,
          lastFailure: null,
          nextAttemptMs: Number.isFinite(nextAttemptMs) ? nextAttemptMs : 0,
        });
      }
      earlierById.clear();
    },
    selectDue(nowMs) {
      const inFlight = new Map<string, number>();
      for (const { group, nextAttemptMs } of dutiesById.values()) {
        if (nextAttemptMs === Number.POSITIVE_INFINITY)
          inFlight.set(group, (inFlight.get(group) ?? 0) + 1);
      }
      const chosen: QueuedDuty[] = [];
      const started = new Map<string, number>();
      // Start with duties that were not tried yet. Otherwise they would wait behind all the duties that keep failing.
      for (const isFirstAttempt of [true, false]) {
        for (const duty of dutiesById.values()) {
          if (duty.nextAttemptMs > nowMs || (duty.attempts === 0) !== isFirstAttempt) continue;
          const count = started.get(duty.group) ?? 0;
          if (count >= Math.min(startsPerTurnMax, inFlightMax - (inFlight.get(duty.group) ?? 0)))
            continue;
          started.set(duty.group, count + 1);
          chosen.push(duty);
        }
      }
      return chosen;
    },
    list: () => [...dutiesById.values()],
    remove: (id) => void dutiesById.delete(id),
    forNextTerm: () => createDutyQueue([...earlierById.values(), ...dutiesById.values()]),
  };
}
