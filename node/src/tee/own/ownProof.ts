/** A node verifies its own proof as the other members do, so that its operator learns why they refuse it. */
import { setTimeout as pause } from "node:timers/promises";
import type { Appraisal, ProveBoot, QuoteFault, VerifyBoot } from "../../runtime/attestation.ts";
import type { Log } from "../../runtime/ports.ts";
import { QuoteError } from "../quote/quote.ts";

export type OwnProofOptions = {
  readonly prove: ProveBoot;
  readonly verify: VerifyBoot;
  /** Called after each verification with the problem, or null if there is none, and whether the boot itself is at fault. */
  readonly onResult: (problem: string | null, isRefused: boolean) => void;
  /** Called after each verification that has passed. */
  readonly onAppraisal?: (appraisal: Appraisal) => void;
  readonly log: Log;
  readonly everyMs: number;
  readonly signal: AbortSignal;
};

/**
 * Repeats until the signal aborts, because the contract's lists change, and
 * collateral may become available again.
 */
export async function watchOwnProof(options: OwnProofOptions): Promise<void> {
  const { log, everyMs, signal } = options;
  let lastReason: string | null = "";
  let lastGraceEndsMs: number | undefined;
  while (!signal.aborted) {
    const { problem, fault, appraisal, isRefused = false } = await verifyOwnProof(options);
    // A shutdown interrupts the verification, so its result says nothing about the proof.
    if (signal.aborted) return;
    options.onResult(problem, isRefused);
    if (appraisal !== undefined) options.onAppraisal?.(appraisal);
    if (problem === null && lastReason !== null) log.info({}, "this boot's own proof is accepted");
    if (problem !== null && problem !== lastReason) log.error({ fault }, `own proof ${problem}`);
    lastReason = problem;
    if (appraisal !== undefined && appraisal.tcbGraceEndsMs !== lastGraceEndsMs) {
      lastGraceEndsMs = appraisal.tcbGraceEndsMs;
      warnOfGracePeriod(log, appraisal);
    }
    await pause(everyMs, undefined, { signal }).catch(() => undefined);
  }
}

function warnOfGracePeriod(log: Log, { tcbStatus, advisoryIds, tcbGraceEndsMs }: Appraisal): void {
  if (tcbGraceEndsMs === undefined) return;
  log.warn(
    { tcbStatus, advisoryIds, refusedFrom: new Date(tcbGraceEndsMs).toISOString() },
    "this machine lacks Intel's security updates, and will be refused after the grace period; have its host install them, then restart it",
  );
}

async function verifyOwnProof({ prove, verify }: OwnProofOptions): Promise<{
  readonly problem: string | null;
  readonly fault: unknown;
  readonly appraisal?: Appraisal;
  readonly isRefused?: true;
}> {
  try {
    return { problem: null, fault: null, appraisal: await verify(await prove()) };
  } catch (error) {
    const message = error instanceof Error ? error.message : String(error);
    if (!(error instanceof QuoteError))
      return { problem: `not verified: ${message}`, fault: message };
    const { fault } = error;
    if (isPermanent(fault)) return { problem: `refused: ${message}`, fault, isRefused: true };
    const reason = fault.code === "quote.unverifiable" ? fault.reason : message;
    return { problem: `not verified: ${reason}`, fault };
  }
}

/** Whether a fault is caused by the boot itself. Other faults may be transient. */
function isPermanent({ code }: QuoteFault): boolean {
  switch (code) {
    case "quote.malformed":
    case "quote.reportDataMismatch":
    case "quote.walletMismatch":
    case "quote.rejected":
      return true;
    case "quote.blockUnknown":
    case "quote.stale":
    case "quote.unverifiable":
      return false;
    default:
      return code satisfies never;
  }
}
