/**
 * Preloaded into a node (`node --import`) to shift its wall clock by the value in a file. The monotonic clock is not
 * changed, just as when an operator or a time server sets a machine's clock.
 *
 * The environment variable CHAOS_CLOCK is the path of that file, which holds a number of milliseconds.
 */
import { readFileSync } from "node:fs";

const pollIntervalMs = 50;
const RealDate = Date;
const { CHAOS_CLOCK: path } = process.env;
let offsetMs = 0;

function readOffset(): void {
  try {
    offsetMs = Number(readFileSync(path ?? "", "utf8")) || 0;
  } catch {
    offsetMs = 0;
  }
}

class ShiftedDate extends RealDate {
  constructor(...args: readonly unknown[]) {
    super(...((args.length === 0 ? [RealDate.now() + offsetMs] : args) as [number]));
  }

  static override now(): number {
    return RealDate.now() + offsetMs;
  }
}

if (path !== undefined) {
  readOffset();
  setInterval(readOffset, pollIntervalMs).unref();
  globalThis.Date = ShiftedDate as DateConstructor;
}
