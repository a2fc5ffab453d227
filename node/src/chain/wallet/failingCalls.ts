/**
 * Slows down transactions that keep failing. The core repeats a transaction for as long as it needs it, and each attempt
 * costs several RPC calls. During a pause, an attempt fails at once with the last error.
 */
import { ChainError } from "../errors.ts";
import type { ContractCall } from "./transactions.ts";

type Send = (call: ContractCall) => Promise<void>;
type Failure = {
  readonly error: ChainError;
  readonly count: number;
  readonly firstMs: number;
  readonly atMs: number;
  readonly circumstances: string;
};

/** Pauses begin only after both of these. */
const withoutPause = { failures: 10, ms: 30_000 } as const;
const pause = { firstMs: 500, growth: 1.15, maxMs: 600_000 } as const;
/** For a cause whose end no view shows, such as a missing token or a sequencer that is down. */
const unexplainedPauseMsMax = 120_000;

/**
 * @param describeCircumstances its result changes when a failed transaction may succeed, which ends the pause
 * @param isExplained whether the circumstances explain a failure, so that they will also show its end
 */
export function withFailurePauses(
  send: Send,
  describeCircumstances: () => string,
  onSkipped: () => void,
  isExplained: () => boolean,
): Send {
  const failures = new Map<string, Failure>();
  return async (call) => {
    const circumstances = describeCircumstances();
    const last = failures.get(call.name);
    if (last?.circumstances !== circumstances) failures.delete(call.name);
    else if (performance.now() - last.atMs < choosePauseMs(last, isExplained())) {
      onSkipped();
      throw last.error;
    }
    try {
      await send(call);
      failures.clear();
    } catch (error) {
      const atMs = performance.now();
      const { count = 0, firstMs = atMs } = failures.get(call.name) ?? {};
      const countMax =
        atMs - firstMs < withoutPause.ms ? withoutPause.failures : Number.POSITIVE_INFINITY;
      const failure = { count: Math.min(count + 1, countMax), firstMs, atMs, circumstances };
      if (error instanceof ChainError) failures.set(call.name, { ...failure, error });
      throw error;
    }
  };
}

function choosePauseMs({ error, count }: Failure, isExplained: boolean): number {
  if (count <= withoutPause.failures) return 0;
  const maxMs =
    isExplained && error.fault.code !== "chain.reverted" ? pause.maxMs : unexplainedPauseMsMax;
  return Math.min(pause.firstMs * pause.growth ** (count - withoutPause.failures), maxMs);
}
