/**
 * Saves the last checkpoint that a quorum has signed. It reveals a log that has lost entries (storage/lastSignedFile.ts).
 * It also tells a rescue what the contract looked like before a recovery emptied it (rescue.ts).
 */
import { durableIndex } from "../../consensus/replication/replicate.ts";
import { entryAt } from "../../consensus/state/log.ts";
import type { Replica } from "../../consensus/state/replica.ts";
import { getErrorMessage } from "../../errors.ts";
import { trackRepeatedFailures } from "../lib/repeatedFailures.ts";
import type { ChainView, Log } from "../ports.ts";
import { type Certificates, toPrefixedHex } from "../proofs/certificates.ts";
import { decodeSignedMark, encodeSignedMark, type SignedMark } from "./lastSignedFile.ts";

export type LastSignedFile = {
  /** @returns null if the file cannot be read */
  read(): Uint8Array | null;
  /** One call at a time. Resolves once the bytes are durable. */
  write(bytes: Uint8Array): Promise<void>;
};

export type LastSignedOptions = {
  readonly certificates: Certificates;
  readonly replica: () => Pick<Replica, "log" | "durable">;
  readonly chainView: () => { readonly view: ChainView } | null;
  /** Without it, a restart forgets the checkpoint. */
  readonly lastSignedFile?: LastSignedFile | undefined;
  readonly nowMs: () => number;
  readonly log: Log;
};

export type LastSigned = {
  /** Call this several times a second. */
  sweep(): void;
  /** Call this when the member stops. It never rejects. */
  save(): Promise<void>;
  get(): SignedMark | null;
};

/** Each new certificate costs a check of its signatures, and a synced write. */
const refreshEveryMs = 1_000;

export function trackLastSigned(options: LastSignedOptions): LastSigned {
  const { certificates, replica, lastSignedFile: file, nowMs, log } = options;
  const failures = trackRepeatedFailures();
  let signed = decodeSignedMark(file?.read() ?? new Uint8Array());
  /** Each boot writes the file once, because a file of 0.7.0 may have values that are erased later. */
  let saved: SignedMark | null = null;
  let saving = Promise.resolve();
  let nextSweepMs = 0;

  async function refresh(): Promise<void> {
    const certificate = await certificates.newest();
    const view = options.chainView()?.view;
    if (certificate === null || view === undefined) return;
    const certified = certificates.format(certificate);
    if (certified.checkpoint.logRoot === signed?.certified.checkpoint.logRoot) return;
    const entry = entryAt(replica().log, certificate.checkpoint.index);
    if (entry === undefined || entry.index > durableIndex(replica())) return;
    signed = { index: entry.index, timeMs: entry.timeMs, certified, ...describeContract(view) };
  }

  async function write(): Promise<void> {
    await refresh();
    const mark = signed;
    if (mark === null || mark === saved) return;
    // A cold start may have dropped an earlier boot's mark. Recovery would take a file that names it for a loss.
    if (mark.index > Math.min(replica().durable.lastIndex, replica().log.last.index)) return;
    await file?.write(encodeSignedMark(mark));
    saved = mark;
  }

  function save(): Promise<void> {
    saving = saving.then(write).then(failures.reset, (error: unknown) => {
      const fields = { reason: getErrorMessage(error) };
      log[failures.chooseLevel("write")](fields, "could not save the last signed checkpoint");
    });
    return saving;
  }

  return {
    sweep() {
      if (nowMs() < nextSweepMs) return;
      nextSweepMs = Number.POSITIVE_INFINITY;
      void save().then(() => {
        nextSweepMs = nowMs() + refreshEveryMs;
      });
    },
    save,
    get: () => signed,
  };
}

export function describeContract({
  view,
  block,
}: ChainView): Pick<SignedMark, "genesis" | "block"> {
  return { genesis: toPrefixedHex(view.beginnings[0] ?? ""), block: Number(block.number) };
}
