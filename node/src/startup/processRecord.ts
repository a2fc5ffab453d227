/**
 * What a node's process leaves for the next one: how it has ended, and the hash of root's password. A process that is
 * killed cannot write anything, so each one records itself as running first.
 */

import { hash } from "node:crypto";
import { closeSync, constants, openSync, readFileSync, writeSync } from "node:fs";
import { join } from "node:path";
import { z } from "zod";
import type { Environment } from "../config/values.ts";
import { memoryLimitBytes } from "../lib/memoryLimit.ts";
import { type ExitReport, exitReportSchema } from "../runtime/report/memberLog.ts";

export type ProcessRecord = {
  /** null unless the previous process has failed, with the same variables and since the machine's start. */
  readonly lastExit: ExitReport | null;
  /** @param reason must hold nothing secret */
  recordFailure(exitCode: number, reason: string): ExitReport;
  recordStop(): void;
  /** Call this before the chain is first called. @returns how many processes in a row have got this far, and then failed */
  countChainStart(): number;
  /** Call this once the node has run for long. */
  resetChainStarts(): void;
  /** The hash of root's password in the store, as this member last saw it; null if the store had none. */
  getRootHash(): string | null;
  setRootHash(rootHash: string | null): void;
};

const schema = z.object({
  version: z.literal(1),
  rootHash: z.string().nullable(),
  exit: exitReportSchema.nullable(),
  chainStarts: z.int().nonnegative().optional(),
});
type Stored = z.infer<typeof schema>;

/** A process that ends after this time does not count as a failed start. */
const settledMs = 120_000;
const reasonLengthMax = 1_500;
/** The file is padded and overwritten in place, which most file systems allow on a full disk too. */
const fileLength = 4_096;

/** @param folder null to store nothing */
export function openProcessRecord(folder: string | null, environment: Environment): ProcessRecord {
  const file = folder === null ? null : join(folder, "process.json");
  const startId = computeStartId(environment);
  let stored = readRecord(file);
  const previous = stored.exit?.startId === startId ? stored.exit : null;
  const chainStarts = previous === null ? 0 : (stored.chainStarts ?? 0);
  stored = { ...stored, chainStarts };
  let count = (previous?.count ?? 0) + 1;

  function update(change: Partial<Stored>): void {
    stored = { ...stored, ...change };
    if (file !== null) writeRecord(file, stored);
  }

  function recordExit(exitCode: number | null, reason: string): ExitReport {
    const time = new Date().toISOString();
    const exit = { startId, time, exitCode, reason: reason.slice(0, reasonLengthMax), count };
    update({ exit });
    return exit;
  }

  const { time } = recordExit(null, describeKill());
  const settling = setTimeout(() => {
    count = 0;
    recordExit(null, describeKill());
  }, settledMs).unref();
  return {
    lastExit: previous?.exitCode === null ? { ...previous, time } : previous,
    recordFailure(exitCode, reason) {
      clearTimeout(settling);
      return recordExit(exitCode, reason);
    },
    recordStop: () => update({ exit: null }),
    countChainStart() {
      update({ chainStarts: chainStarts + 1 });
      return chainStarts;
    },
    resetChainStarts: () => update({ chainStarts: 0 }),
    getRootHash: () => stored.rootHash,
    setRootHash(rootHash) {
      if (rootHash !== stored.rootHash) update({ rootHash });
    },
  };
}

function describeKill(): string {
  return `it was killed, probably for lack of memory: it may use ${Math.round(memoryLimitBytes / 2 ** 20)} MiB`;
}

/** The kernel's random boot id never leaves the CVM, so nobody can test a guessed secret against this hash. */
function computeStartId(environment: Environment): string {
  const variables = JSON.stringify(Object.entries(environment).toSorted());
  return hash("sha256", readFirstLine("/proc/sys/kernel/random/boot_id") + variables);
}

function readRecord(file: string | null): Stored {
  const empty = { version: 1, rootHash: null, exit: null } as const;
  try {
    return file === null ? empty : schema.parse(JSON.parse(readFirstLine(file)));
  } catch {
    return empty;
  }
}

function readFirstLine(file: string): string {
  try {
    return readFileSync(file, "utf8").split("\n", 1)[0] ?? "";
  } catch {
    return "";
  }
}

function writeRecord(file: string, stored: Stored): void {
  try {
    const descriptor = openSync(file, constants.O_WRONLY | constants.O_CREAT, 0o600);
    try {
      writeSync(descriptor, `${JSON.stringify(stored)}\n`.padEnd(fileLength));
    } finally {
      closeSync(descriptor);
    }
  } catch {
    // The node runs without the record, and the journal reports a failing disk.
  }
}
