/** Logs when the store exceeds a quota, and when it has room again. Clients only see `database space exceeded`. */
import type { Usage } from "../../stateMachine/quota.ts";
import type { Log } from "../ports.ts";

export type FullStoreLogOptions = {
  readonly measure: () => { readonly memory: Usage; readonly disk: Usage };
  readonly nowMs: () => number;
  readonly log: Pick<Log, "info" | "error">;
};

const quotas = [
  { kind: "memory", variable: "STORE_MEMORY_QUOTA" },
  { kind: "disk", variable: "STORE_DISK_QUOTA" },
] as const;

/** Minimum time between log lines. A store at its quota may switch between full and not full many times a second. */
const pauseMs = 10_000;

export function createFullStoreLog({ measure, nowMs, log }: FullStoreLogOptions) {
  const wasFull = { memory: false, disk: false };
  let pausedUntilMs = Number.NEGATIVE_INFINITY;

  return {
    sweep(): void {
      if (nowMs() < pausedUntilMs) return;
      const usages = measure();
      for (const { kind, variable } of quotas) {
        const { liveBytes: usedBytes, quotaBytes } = usages[kind];
        const isFull = usedBytes > quotaBytes;
        if (isFull === wasFull[kind]) continue;
        wasFull[kind] = isFull;
        pausedUntilMs = nowMs() + pauseMs;
        const fields = { usedBytes, quotaBytes };
        const remedy = `delete keys, or raise ${variable} on every member`;
        if (isFull) log.error(fields, `the store is over its ${kind} quota: ${remedy}`);
        else log.info(fields, `the store is within its ${kind} quota again`);
      }
    },
  };
}
