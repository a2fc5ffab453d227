/**
 * Decides when a machine that its owner also uses may work for the cluster. This is a pure function of the machine's
 * readings.
 *
 * One reading outside the limits is enough to stop. Resuming takes a minute of readings within tighter limits, so that
 * a machine near a limit does not flap.
 */

export type Policy = {
  /** Jobs run only while the owner's programs use at most this share of the processors, from 0 to 1. */
  readonly busyMax: number;
  /** The minimum charge for working on battery, from 0 to 100; null to never work on battery. */
  readonly batteryMin: number | null;
  readonly celsiusMax: number;
  /** Hours of the day. If `to` is before `from`, they span midnight. null: all day. */
  readonly hours: { readonly from: number; readonly to: number } | null;
};

/** null: the value can't be read here, and counts as fine. */
export type Readings = {
  /** The share of the processors that is in use, not counting the jobs. */
  readonly busy: number | null;
  readonly isOnMains: boolean | null;
  readonly battery: number | null;
  readonly celsius: number | null;
};

export type Moment = { readonly nowMs: number; readonly hour: number };

export type State =
  | { readonly isFree: true }
  | {
      readonly isFree: false;
      readonly reason: string;
      readonly sinceMs: number;
      /** The time of the last reading that was outside the limits. */
      readonly lastViolationMs: number;
    };

export const resumeDelayMs = 60_000;
/** Jobs stay suspended for at most this long, and are then released. The worker keeps its lease meanwhile. */
export const suspendMsMax = 300_000;

/** In the initial state, one reading within the limits is enough to make the machine free. */
export function initialState(nowMs: number): State {
  const lastViolationMs = nowMs - resumeDelayMs;
  return { isFree: false, reason: "the worker has just started", sinceMs: nowMs, lastViolationMs };
}

export function nextState(state: State, readings: Readings, policy: Policy, moment: Moment): State {
  const { nowMs } = moment;
  const reason = findViolation(readings, state.isFree ? policy : tightenLimits(policy), moment);
  if (reason !== null) {
    const sinceMs = state.isFree ? nowMs : state.sinceMs;
    return { isFree: false, reason, sinceMs, lastViolationMs: nowMs };
  }
  if (state.isFree || nowMs - state.lastViolationMs >= resumeDelayMs) return { isFree: true };
  return state;
}

/** The action to take on the present jobs. */
export function chooseJobAction(state: State, nowMs: number): "run" | "suspend" | "release" {
  if (state.isFree) return "run";
  return nowMs - state.sinceMs < suspendMsMax ? "suspend" : "release";
}

function tightenLimits({ busyMax, batteryMin, celsiusMax, hours }: Policy): Policy {
  return {
    // With a limit of 1, the owner's use doesn't matter.
    busyMax: busyMax === 1 ? 1 : busyMax * 0.8,
    batteryMin: batteryMin === null ? null : Math.min(100, batteryMin + 5),
    celsiusMax: celsiusMax - 5,
    hours,
  };
}

/** @returns a human-readable reason not to work now, or null if there is none */
function findViolation(
  { busy, isOnMains, battery, celsius }: Readings,
  { busyMax, batteryMin, celsiusMax, hours }: Policy,
  { hour }: Moment,
): string | null {
  if (hours !== null && !isWithin(hours, hour)) return `it works from ${hours.from} to ${hours.to}`;
  if (isOnMains === false) {
    if (batteryMin === null) return "it runs on its battery";
    if (battery !== null && battery < batteryMin) return `its battery is at ${battery} %`;
  }
  if (celsius !== null && celsius > celsiusMax)
    return `its temperature is ${Math.round(celsius)} °C`;
  if (busy !== null && busy > busyMax) {
    return `${Math.round(busy * 100)} % of its processors are in use`;
  }
  return null;
}

function isWithin({ from, to }: NonNullable<Policy["hours"]>, hour: number): boolean {
  return from < to ? hour >= from && hour < to : hour >= from || hour < to;
}
