/** Chooses which timers and effects of services to run next. Each service has a share of its own. */
import { type Awaited, effectsAfter, timersBy } from "../../framework/duties.ts";
import type { Keyspace } from "../../store/keyspace.ts";

/** `untilMs` is when it may be tried, for the first time or again. While it is in progress, that is never. */
export type Trying = Awaited & { readonly group: string; attempts: number; untilMs: number };

/** Maximum number of timers, or effects, that one service can start in one turn of the event loop. */
const atOnceMax = 64;
/**
 * Maximum number in progress per service. One that hangs blocks its place for its full
 * time, but only for its own service.
 */
const underWayMax = 1_024;

export type Waiting = {
  /** Finds new effects and timers that are due. There may be very many effects, so each is read only once. */
  learn(system: Keyspace, revision: number, wallMs: number): void;
  choose(nowMs: number): readonly Trying[];
  forget(id: string): void;
};

export function createWaiting(): Waiting {
  const all = new Map<string, Trying>();
  let lastEffect = "";

  return {
    learn(system, revision, wallMs) {
      const effects = effectsAfter(lastEffect, system, revision);
      lastEffect = effects.at(-1)?.id ?? lastEffect;
      for (const one of [...timersBy(wallMs, system, revision), ...effects]) {
        const { kind, id, service } = one;
        if (all.has(id)) continue;
        all.set(id, { ...one, group: `${kind} ${service}`, attempts: 0, untilMs: 0 });
      }
    },
    choose(nowMs) {
      const underWay = new Map<string, number>();
      for (const { group, untilMs } of all.values()) {
        if (untilMs === Number.POSITIVE_INFINITY)
          underWay.set(group, (underWay.get(group) ?? 0) + 1);
      }
      const chosen: Trying[] = [];
      const begun = new Map<string, number>();
      // Start with those that were not tried yet. Otherwise they would wait behind all that fail again and again.
      for (const isFirst of [true, false]) {
        for (const one of all.values()) {
          if (one.untilMs > nowMs || (one.attempts === 0) !== isFirst) continue;
          const count = begun.get(one.group) ?? 0;
          if (count >= Math.min(atOnceMax, underWayMax - (underWay.get(one.group) ?? 0))) continue;
          begun.set(one.group, count + 1);
          chosen.push(one);
        }
      }
      return chosen;
    },
    forget: (id) => void all.delete(id),
  };
}
