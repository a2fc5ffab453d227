/** The history of the clients' requests and responses, with one record per operation. */
import { appendFileSync, writeFileSync } from "node:fs";

export type OperationKind = "increment" | "repeat" | "read" | "local-read";

/**
 * `failed`: the operation did not and will not take effect, because the service reported that or the request was never
 * sent. `unknown`: it may have taken effect, or may still do so.
 */
export type Outcome = "ok" | "failed" | "unknown";

export type Operation = {
  readonly id: number;
  /** Each client does one operation at a time. */
  readonly client: number;
  readonly kind: OperationKind;
  /**
   * The amount of an increment. Each increment has a unique amount, except that a `repeat` uses the amount of the
   * increment that it repeats.
   */
  readonly by: number | null;
  readonly key: string | null;
  /** Nanoseconds of the monotonic clock since the run began. */
  readonly invokedNs: number;
  /** When the client learned the outcome. */
  readonly completedNs: number;
  readonly outcome: Outcome;
  readonly value: number | null;
  readonly index: number | null;
  readonly term: number | null;
  /** The position of the node that received the last attempt. `null` behind a sidecar, which chooses the node. */
  readonly node: number | null;
  /** When the last attempt was sent. Only that attempt got a response. */
  readonly askedNs: number;
  readonly attempts: number;
  /** The last failure: a problem document's code, or the connection's error. */
  readonly error: string | null;
};

export type Recorder = {
  /** Nanoseconds since the run began. */
  nowNs(): number;
  nextId(): number;
  add(operation: Operation): void;
  readonly operations: readonly Operation[];
  /** Increments and reads acknowledged so far, and errors. */
  counts(): { readonly writes: number; readonly reads: number; readonly errors: number };
};

export function createRecorder(): Recorder {
  const origin = process.hrtime.bigint();
  const operations: Operation[] = [];
  let [lastId, writes, reads, errors] = [0, 0, 0, 0];
  return {
    nowNs: () => Number(process.hrtime.bigint() - origin),
    nextId() {
      lastId += 1;
      return lastId;
    },
    add(operation) {
      operations.push(operation);
      if (operation.outcome !== "ok") errors += 1;
      else if (isWrite(operation)) writes += 1;
      else reads += 1;
    },
    operations,
    counts: () => ({ writes, reads, errors }),
  };
}

export function isWrite({ kind }: Operation): boolean {
  return kind === "increment" || kind === "repeat";
}

/** Writes one JSON object per line. */
export function writeLines(file: string, records: readonly object[]): void {
  const recordsPerWrite = 5_000;
  writeFileSync(file, "");
  for (let from = 0; from < records.length; from += recordsPerWrite) {
    const lines = records.slice(from, from + recordsPerWrite).map((each) => JSON.stringify(each));
    appendFileSync(file, `${lines.join("\n")}\n`);
  }
}
