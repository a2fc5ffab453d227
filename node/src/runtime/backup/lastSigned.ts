/**
 * Keeps the last state that a quorum has signed within reach, so that the last surviving member can export it.
 *
 * That state is the current one with the replaced versions put back (replacedVersions.ts). After a restart it is the
 * snapshot with a part of the log or, if the snapshot is newer, again with the replaced versions. So the signatures are
 * saved as they arrive, and the versions that a snapshot lacks are saved before that snapshot.
 */
import { durableIndex } from "../../consensus/replication/replicate.ts";
import type { Replica } from "../../consensus/state/replica.ts";
import { getErrorMessage } from "../../errors.ts";
import { masksVersion, readClusterVersion } from "../../stateMachine/clusterVersion.ts";
import type { Steps } from "../../store/steps.ts";
import { historyBegin } from "../../store/store.ts";
import { loadAhead } from "../../store/storedValues.ts";
import { CallError } from "../calls/calls.ts";
import { clientWork } from "../lib/clientWork.ts";
import { trackRepeatedFailures } from "../lib/repeatedFailures.ts";
import type { ChainView, Log } from "../ports.ts";
import { type Certificates, toPrefixedHex } from "../proofs/certificates.ts";
import { hasFile, type RebuiltState } from "../state/rebuildState.ts";
import { measureReplaced, type Replaced } from "../state/replacedVersions.ts";
import type { Replicated } from "../state/replicated.ts";
import { decodeSignedMark, encodeSignedMark, type SignedMark } from "./lastSignedFile.ts";
import { listKeys, type SignedState } from "./signedState.ts";
import { replaceValue } from "./writeBackup.ts";

export type LastSignedFile = {
  /** @returns null if the file cannot be read */
  read(): Uint8Array | null;
  /** One call at a time. Resolves once the bytes are durable. */
  write(bytes: Uint8Array, isMasked: boolean): Promise<void>;
};

export type LastSignedOptions = {
  readonly replicated: Pick<Replicated, "replacedVersions" | "rebuild" | "read" | "hold">;
  readonly certificates: Certificates;
  readonly replica: () => Pick<Replica, "log" | "durable">;
  readonly chainView: () => { readonly view: ChainView } | null;
  /** Without it, a restart forgets the signed state. */
  readonly lastSignedFile?: LastSignedFile | undefined;
  readonly nowMs: () => number;
  readonly log: Log;
};

export type LastSigned = {
  /** Call this several times a second. */
  sweep(): void;
  /** Call this before a snapshot replaces the one on the disk, and when the member stops. It never rejects. */
  save(): Promise<void>;
  /** @throws CallError */
  list<Extra>(
    readExtra: (state: RebuiltState, mark: SignedMark) => Steps<Extra>,
  ): Promise<SignedState<Extra>>;
};

/** Each new certificate costs a check of its signatures, and a synced write. */
const refreshEveryMs = 1_000;
/** Maximum memory for the replaced versions that a snapshot lacks. It also limits the file. */
const savedBytesMax = 33_554_432;
/** Values from files use at most this much of it. Beyond that only their hashes are saved. */
const copiedBytesMax = savedBytesMax / 2;

export function trackLastSigned(options: LastSignedOptions): LastSigned {
  const { replicated, certificates, replica, lastSignedFile: file, nowMs, log } = options;
  const failures = trackRepeatedFailures();
  let signed = decodeSignedMark(file?.read() ?? new Uint8Array());
  let saved = { mark: signed, count: signed?.replaced.length };
  let [saving, nextSweepMs] = [Promise.resolve(), 0];
  if (signed !== null) replicated.replacedVersions.follow(signed);

  async function refresh(): Promise<void> {
    const certificate = await certificates.newest();
    const view = options.chainView()?.view;
    if (certificate === null || view === undefined) return;
    const { index } = certificate.checkpoint;
    const mark =
      index > durableIndex(replica()) ? null : replicated.replacedVersions.takeMark(index);
    if (mark === null) return;
    signed = {
      ...mark,
      certified: certificates.format(certificate),
      genesis: toPrefixedHex(view.view.beginnings[0] ?? ""),
      block: Number(view.block.number),
    };
    replicated.replacedVersions.follow(signed);
  }

  async function write(isForced: boolean): Promise<void> {
    await refresh();
    const mark = signed;
    if (mark === null || (mark === saved.mark && !isForced)) return;
    const keptAfter = replicated.read((_store, moment) => historyBegin(moment));
    const dropped = mark.replaced.filter(
      ({ space, replacedAt }) => space === "system" || replacedAt <= keptAfter,
    );
    if (mark === saved.mark && dropped.length === saved.count) return;
    const bytes = dropped.reduce((sum, each) => sum + measureReplaced(each), 0);
    const replaced = bytes > savedBytesMax ? [] : dropped;
    await clientWork.runSteps(copyValues(replaced, copiedBytesMax - bytes));
    const encoded = await clientWork.runSteps(encodeSignedMark({ ...mark, replaced }));
    // A cold start may have dropped an earlier boot's mark. Recovery would take a file that names it for a loss.
    if (mark.index > Math.min(replica().durable.lastIndex, replica().log.last.index)) return;
    await file?.write(encoded, replicated.read(readClusterVersion) >= masksVersion);
    saved = { mark, count: dropped.length };
  }

  function save(isForced: boolean): Promise<void> {
    saving = saving
      .then(() => write(isForced))
      .then(failures.reset, (error: unknown) => {
        const fields = { reason: getErrorMessage(error) };
        log[failures.chooseLevel("write")](fields, "could not save the last signed checkpoint");
      });
    return saving;
  }

  return {
    sweep() {
      if (nowMs() < nextSweepMs) return;
      nextSweepMs = Number.POSITIVE_INFINITY;
      void save(false).then(() => {
        nextSweepMs = nowMs() + refreshEveryMs;
      });
    },
    save: () => save(true),
    async list(readExtra) {
      await refresh();
      if (signed === null)
        throw refuse("this member has not seen a checkpoint that a quorum signed");
      return await listState(options, signed, readExtra);
    },
  };
}

async function listState<Extra>(
  { replicated, replica }: LastSignedOptions,
  mark: SignedMark,
  readExtra: (state: RebuiltState, mark: SignedMark) => Steps<Extra>,
): Promise<SignedState<Extra>> {
  const { certified } = mark;
  const hold = replicated.hold();
  try {
    const state = await clientWork.runSteps(replicated.rebuild(mark, replica().log));
    if (toPrefixedHex(state.stateHash) !== certified.checkpoint.stateHash)
      throw refuse(`this member no longer has the state that was signed at index ${mark.index}`);
    const lists = await clientWork.runSteps(listKeys(state.store, state.moment));
    await clientWork.runSteps(hold.narrowValues([lists.data.filter(hasFile)], "backup"));
    const extra = await clientWork.runSteps(readExtra(state, mark));
    return { moment: state.moment, certified, ...lists, extra, release: hold.releaseValues };
  } catch (error) {
    hold.releaseValues();
    throw error;
  } finally {
    hold.releaseHistory();
  }
}

/** Moves compacted values into memory, because their files may be deleted after the next snapshot. */
function* copyValues(replaced: readonly Replaced[], bytesMax: number): Steps<void> {
  const inFiles = replaced.filter(({ version }) => hasFile(version));
  const versions = inFiles.map(({ version }) => version).filter(hasFile);
  let [bytes, loadedEnd] = [0, 0];
  for (const [index, version] of versions.entries()) {
    bytes += version.valueBytes;
    if (bytes > bytesMax) return;
    if (index >= loadedEnd) {
      yield;
      loadedEnd = yield* loadAhead(versions, index);
    }
    const target = inFiles[index];
    if (target === undefined || !version.file.reader.isCached(version)) continue;
    target.version = { ...replaceValue(version, version.value), salt: version.salt };
    target.valueHash = version.valueHash;
  }
}

function refuse(problem: string): CallError {
  const reason = `${problem}: ask another member, or restore the last backup`;
  return new CallError({ code: "command.refused", reason }, reason);
}
