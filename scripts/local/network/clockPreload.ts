/**
 * Is loaded into a node before all else (`node --import`), and shifts its wall clock by the value
 * in a file. The monotonic clock is left alone, as when an operator or a time server sets a
 * machine's clock.
 *
 * Environment: CHAOS_CLOCK, the file's path; it holds a number of milliseconds.
 */
import { readFileSync } from "node:fs";

const pollIntervalMs = 50;
const RealDate = Date;
const { CHAOS_CLOCK: path } = process.env;
let offMs = 0;

function readOffset(): void {
  try {
    offMs = Number(readFileSync(path ?? "", "utf8")) || 0;
  } catch {
    offMs = 0;
  }
}

class ShiftedDate extends RealDate {
  constructor(...args: readonly unknown[]) {
    super(...((args.length === 0 ? [RealDate.now() + offMs] : args) as [number]));
  }

  static override now(): number {
    return RealDate.now() + offMs;
  }
}

if (path !== undefined) {
  readOffset();
  setInterval(readOffset, pollIntervalMs).unref();
  globalThis.Date = ShiftedDate as DateConstructor;
}
