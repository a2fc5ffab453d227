/**
 * Logs and lists the apps whose OS did not match at a sign-in here.
 *
 * A good sign-in clears nothing, because a forged OS can name the instance of the genuine app that runs beside it. An
 * entry stays for as long as the certificate that it may have got.
 */
import type { Log } from "../runtime/ports.ts";
import { adviseOnOsMismatch, type OsMismatch } from "../runtime/report/osMismatch.ts";

export type OsMismatches = {
  note(mismatch: OsMismatch): void;
  list(): readonly OsMismatch[];
};

type Entry = { readonly mismatch: OsMismatch; readonly seenMs: number };

const rememberMs = 3_600_000;
/** Root can create any number of users for apps. Beyond this, the oldest entry goes. */
const entriesMax = 128;

/** @param clockMs a monotonic clock */
export function trackOsMismatches(log: Log, clockMs: () => number): OsMismatches {
  const entries = new Map<string, Entry>();

  function forgetOld(): void {
    for (const [key, { seenMs }] of entries)
      if (clockMs() - seenMs > rememberMs || entries.size > entriesMax) entries.delete(key);
  }

  return {
    note(mismatch) {
      forgetOld();
      // A harmless difference in one register must not hide another one.
      const key = `${mismatch.appId} ${mismatch.deviceId} ${mismatch.registers}`;
      const isKnown = entries.delete(key);
      entries.set(key, { mismatch, seenMs: clockMs() });
      if (isKnown) return;
      log.warn(
        { ...mismatch, remedy: adviseOnOsMismatch(mismatch) },
        "an app's measured OS matches no member's",
      );
    },
    list() {
      forgetOld();
      return [...entries.values()].map(({ mismatch }) => mismatch);
    },
  };
}
