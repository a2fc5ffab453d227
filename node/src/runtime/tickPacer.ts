/**
 * Decides when the core gets a tick, which is its only source of time.
 *
 * A busy member ticks several times per heartbeat. In an idle one, waking the process costs more than the tick. So an idle
 * leader ticks only to send its heartbeat, and an idle follower ticks when that arrives. Any other work, or a heartbeat
 * that is late, makes the member busy again. No timeout can expire before that, so a failure is noticed equally soon.
 */
import type { Input } from "../consensus/input.ts";
import type { Replica, Setup } from "../consensus/state/replica.ts";
import { tickGapDivisor } from "../consensus/step.ts";
import { type Repeat, repeatAlone, tickerMs } from "../lib/ticker.ts";
import { isStable } from "./calls/currentLeader.ts";

export type TickPacerOptions = {
  /** The interval of a busy member. */
  readonly tickMs: number;
  readonly nowMs: () => number;
  readonly replica: () => Replica;
  readonly tick: () => void;
  readonly repeat?: Repeat | undefined;
};

export type TickPacer = {
  start(): void;
  isIdle(): boolean;
  /** Whether a tick must precede these inputs, so that the core knows when they arrived. */
  needsTickBefore(inputs: readonly Input[]): boolean;
  /** Call this after each step of the core. */
  onStep(input: Input): void;
  stop(): void;
};

/** A member stays busy for this many ticks after its last work. */
const busyTicks = 30;
/** An idle member's tick is late after this many heartbeats. */
const lateHeartbeats = 1.25;
/** A timer may fire a millisecond early, and the heartbeat would then not be due. */
const timerSlackMs = 2;

export function createTickPacer(options: TickPacerOptions): TickPacer {
  const { tickMs, nowMs, replica, tick, repeat = repeatAlone } = options;
  let busyTicksLeft = busyTicks;
  /** null while the leader's heartbeats cause the ticks. */
  let intervalMs: number | null = null;
  let timer: NodeJS.Timeout | undefined;
  let stopChecks: (() => void) | null = null;
  const isIdle = () => stopChecks !== null && intervalMs !== tickMs;

  function tickEvery(ms: number | null): void {
    if (ms === intervalMs || stopChecks === null) return;
    intervalMs = ms;
    clearInterval(timer);
    if (ms !== null) timer = setInterval(tick, ms);
  }

  function becomeBusy(): void {
    busyTicksLeft = busyTicks;
    tickEvery(tickMs);
  }

  function tickIfLate(): void {
    const { nowMs: tickedMs, setup } = replica();
    if (!isIdle() || nowMs() - tickedMs <= lateHeartbeats * setup.heartbeatMs) return;
    tickEvery(tickMs);
    tick();
  }

  function onStep(input: Input): void {
    const isTick = input.kind === "tick";
    if (!isRoutine(input)) becomeBusy();
    else if (busyTicksLeft > 0) busyTicksLeft -= Number(isTick);
    else if (replica().leadership === null ? isAppend(input) : isTick)
      tickEvery(chooseIntervalMs(replica(), tickMs));
  }

  return {
    start() {
      stopChecks = repeat(tickerMs, tickIfLate);
      becomeBusy();
    },
    isIdle,
    needsTickBefore: (inputs) =>
      isIdle() &&
      inputs.some((input) => isAppend(input) || !isRoutine(input)) &&
      // A queued tick is older, and time must not run backwards.
      !inputs.some(({ kind }) => kind === "tick") &&
      nowMs() - replica().nowMs >= tickMs,
    onStep,
    stop() {
      tickEvery(null);
      stopChecks?.();
      stopChecks = null;
    },
  };
}

/** For a member without work, after a leader's tick or a follower's heartbeat. */
function chooseIntervalMs(replica: Replica, tickMs: number): number | null {
  const { leadership, nowMs, setup } = replica;
  if (!isStable(replica) || !allowsIdleGaps(setup)) return tickMs;
  if (leadership === null) return null;
  const hasJustSent = leadership.stage === "active" && leadership.broadcastMs === nowMs;
  return hasJustSent ? setup.heartbeatMs + timerSlackMs : tickMs;
}

/** The core takes a long gap between ticks for a pause of its machine, and would then suspect a leader later. */
function allowsIdleGaps({ heartbeatMs, suspectAfterMs }: Setup): boolean {
  return lateHeartbeats * heartbeatMs + tickerMs <= suspectAfterMs / tickGapDivisor;
}

function isAppend(input: Input): boolean {
  return input.kind === "received" && input.message.kind === "append";
}

/** The inputs of a cluster without clients. The single read is the one that measures the state's age. */
function isRoutine(input: Input): boolean {
  if (input.kind === "read") return input.tickets.length === 1;
  if (input.kind !== "received") return input.kind === "tick";
  const { message } = input;
  if (message.kind === "append") return message.active && message.entries.length === 0;
  return message.kind === "ack" || message.kind === "report";
}
