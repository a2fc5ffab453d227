/** What a node reports about its own process: its log to root, and its last exit to everyone. */
import { z } from "zod";
import type { BootProof } from "../attestation.ts";

export const logsPath = "/@cluster/logs";
export const logsAttestationPath = "/@cluster/logs/attestation";

/**
 * The proof for reading the log names this cluster, and no block or boot key. So a node can make it without the chain,
 * and no member, client or contract accepts it as a boot's proof. The quote's app id names the real contract.
 */
export const noCluster = { chainId: 0, contract: `0x${"00".repeat(20)}` } as const;

export type LogSelection = {
  /** The `next` of an earlier response of the same process. */
  readonly from?: number | undefined;
  readonly tail?: number | undefined;
};

export type LogLines = {
  readonly lines: readonly string[];
  readonly next: number;
  /** How many lines after `from` are no longer kept. */
  readonly missed: number;
};

export type MemberLog = {
  read(selection: LogSelection): LogLines;
  /** Rejects with CallError node.unavailable */
  prove(): Promise<BootProof>;
  /** The newest hash of root's password that this member knows; null if root has none. */
  findRootHash(): Promise<string | null>;
};

export const exitReportSchema = z.object({
  /** Stays the same until the CVM restarts, or the node gets other variables. */
  startId: z.string().regex(/^[0-9a-f]{64}$/),
  /** For a process that was killed, the time at which the next one started. */
  time: z.iso.datetime(),
  /** null if the process was killed. */
  exitCode: z.int().nullable(),
  reason: z.string().max(2_000),
  /** How many processes in a row have ended soon after their start. */
  count: z.int().nonnegative(),
});

/** Why a process has ended. It is public. */
export type ExitReport = z.infer<typeof exitReportSchema>;
