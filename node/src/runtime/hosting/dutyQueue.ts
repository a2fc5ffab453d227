/** Chooses which timers and effects of services to run next. Each service has its own limits. */
import {
  isTimerDue,
  listEffectsAfter,
  listTimersDueBy,
  type PendingDuty,
} from "../../framework/duties.ts";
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
  /** The entry that finishes a timer, or an effect that has run, while it is unknown whether that entry was committed. */
  completion: Uint8Array | null;
  /** The entry that an anchor has to cover before each step (anchoredEffects.ts). */
  anchorIndexes?: Map<string, number>;
};

/** Maximum number of timers, or effects, that one service can start in one turn of the event loop. */
export const startsPerTurnMax = 64;
/**
 * Maximum number of timers, or effects, in progress per service. A duty that hangs counts towards this limit until it
 * times out, but affects only its own service.
 */
export const inFlightMax = 1_024;
/** Due timers are read in pages, one for each sweep. After the last page the reading restarts, because a timer can be set for the past. */
const timersPerPage = 4_096;

/** The timers, or the effects, of one service. */
type Group = { readonly untried: Set<QueuedDuty>; readonly tried: Set<QueuedDuty> };

export type DutyQueue = {
  /** Finds new effects and timers that are due. There may be very many effects, so each is read only once. */
  refresh(system: Keyspace, revision: number, wallMs: number, chainMs?: number): void;
  /** The caller must start or remove each of them. @param countMax how many may then be in progress for each service */
  selectDue(nowMs: number, countMax: number): readonly QueuedDuty[];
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
  const groups = new Map<string, Group>();
  let lastEffectId = "";
  let lastTimerId = "";

  function add(duty: PendingDuty, foundMs: number): void {
    const { attempts = 0, nextAttemptMs = 0 } = earlierById.get(duty.id) ?? {};
    const queued = {
      ...duty,
      group: `${duty.kind} ${duty.service}`,
      foundMs,
      attempts,
      failures: 0,
      lastFailure: null,
      nextAttemptMs: Number.isFinite(nextAttemptMs) ? nextAttemptMs : 0,
      completion: null,
    };
    dutiesById.set(duty.id, queued);
    const group = groups.getOrInsertComputed(queued.group, () => ({
      untried: new Set(),
      tried: new Set(),
    }));
    (attempts === 0 ? group.untried : group.tried).add(queued);
  }

  return {
    refresh(system, revision, wallMs, chainMs = wallMs) {
      const effects = listEffectsAfter(lastEffectId, system, revision);
      lastEffectId = effects.at(-1)?.id ?? lastEffectId;
      const page = { after: lastTimerId, countMax: timersPerPage };
      const timers = listTimersDueBy(Math.max(wallMs, chainMs), system, revision, page);
      lastTimerId = timers[timersPerPage - 1]?.id ?? "";
      const dueTimers = timers.filter(({ id }) => isTimerDue(id, wallMs, chainMs));
      for (const duty of [...dueTimers, ...effects])
        if (!dutiesById.has(duty.id)) add(duty, wallMs);
      if (lastTimerId === "") earlierById.clear();
    },
    selectDue: (nowMs, countMax) =>
      [...groups.values()].flatMap((group) => selectFromGroup(group, nowMs, countMax)),
    list: () => [...dutiesById.values()],
    remove(id) {
      const duty = dutiesById.get(id);
      if (duty !== undefined) groups.get(duty.group)?.tried.delete(duty);
      dutiesById.delete(id);
    },
    forNextTerm: () => createDutyQueue([...earlierById.values(), ...dutiesById.values()]),
  };
}

function selectFromGroup({ untried, tried }: Group, nowMs: number, countMax: number) {
  const retries: QueuedDuty[] = [];
  let inFlightCount = 0;
  let committingCount = 0;
  for (const duty of tried) {
    if (duty.nextAttemptMs === Number.POSITIVE_INFINITY) {
      inFlightCount += 1;
      if (duty.completion !== null) committingCount += 1;
    } else if (duty.nextAttemptMs <= nowMs && retries.length < startsPerTurnMax) retries.push(duty);
  }
  // Clients' calls wait behind the entries of duties, so a slow leader gets no more of those.
  const count = Math.max(0, Math.min(startsPerTurnMax - committingCount, countMax - inFlightCount));
  // Start with duties that were not tried yet. Otherwise they would wait behind all the duties that keep failing.
  const first = untried.values().take(count).toArray();
  for (const duty of first) {
    untried.delete(duty);
    tried.add(duty);
  }
  return [...first, ...retries].slice(0, count);
}
