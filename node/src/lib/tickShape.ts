/**
 * Keeps `process.nextTick` fast. Node.js's streams call it for every read and write of a socket.
 *
 * Each call creates an object with computed keys. If none of them is alive when V8 shrinks an idle heap, V8 forgets their
 * shape, and from then on builds each one in its runtime. A tick then takes five times as long, until the process ends.
 * One object that stays alive prevents that.
 */
import { createHook } from "node:async_hooks";

const retained: object[] = [];

/** Call this before the process is first idle. */
export function retainTickShape(): void {
  if (retained.length > 0) return;
  const hook = createHook({
    init: (_id, _type, _triggerId, tick) => void retained.push(tick),
    // Tracking promises even for a moment would slow all later ones down.
    trackPromises: false,
  }).enable();
  process.nextTick(() => undefined);
  hook.disable();
}
