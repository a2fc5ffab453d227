/**
 * Reads a cluster's state from its members' data directories. This is for clusters that have lost most of their
 * machines, or whose data format current nodes cannot continue from. Nothing in the directories is changed.
 *
 * A write is included as soon as one log has it. So the state may include writes that were never acknowledged, but it
 * omits no acknowledged write that the chosen log has.
 */
import { existsSync, readdirSync, statSync } from "node:fs";
import { join } from "node:path";
import type { Entry } from "../../node/src/consensus/state/entry.ts";
import { type CommandEntry, createStateMachine } from "../../node/src/stateMachine/stateMachine.ts";
import { readDamageId } from "../../node/src/storage/damageMark.ts";
import { makeSalt, sha256Bytes, sha256Chain } from "../../node/src/storage/digest.ts";
import { StorageError } from "../../node/src/storage/faults.ts";
import { legacyFormatVersion } from "../../node/src/storage/format.ts";
import { lockDirectory } from "../../node/src/storage/lock.ts";
import { readLog } from "../../node/src/storage/recovery.ts";
import { listSegments } from "../../node/src/storage/scan.ts";
import { snapshotPath } from "../../node/src/storage/snapshots.ts";
import { parseManifest } from "../../node/src/storage/storeFiles/manifest.ts";
import { readIndex } from "../../node/src/storage/storeFiles/readIndex.ts";
import { emptyKeyspace, type Keyspace } from "../../node/src/store/keyspace.ts";
import { finish } from "../../node/src/store/steps.ts";
import { UsageError } from "../lib/command.ts";
import { printError } from "../lib/terminal.ts";
import { listValueFiles, openStagedValues } from "./directoryValues.ts";
import { type LegacyCounter, replayLegacyCounter } from "./legacyCounter.ts";
import { readLegacyLog } from "./legacyLog.ts";

export type DirectoryState = {
  /** The node's directory that was read. */
  readonly directory: string;
  readonly revision: string;
  readonly data: Keyspace;
  /**
   * Loaders for the keyspaces of the folder's other data directories, which may have an intact copy of a value that is
   * damaged in this directory.
   */
  readonly otherKeyspaces: readonly (() => Keyspace)[];
  /** Data of the first release, which had nothing but a counter; null for all later ones. */
  readonly counter: LegacyCounter | null;
};

type LoadedState = Omit<DirectoryState, "otherKeyspaces">;

/**
 * The last term and index of a node's log. The log with the newest term, and among those the longest, has every
 * acknowledged write.
 */
type NodeLog = {
  readonly term: number;
  readonly index: number;
  readonly damage: string | null;
  readonly load: () => LoadedState;
};

export function isDirectory(path: string): boolean {
  return statSync(path, { throwIfNoEntry: false })?.isDirectory() === true;
}

/**
 * @param path a node's data directory, or a folder that contains several
 * @param acceptLoss whether a damaged log is used, as far as it can be read
 * @throws UsageError if there is no data directory; StorageError if a directory is in use by a node, or cannot be read;
 * Error if the most up-to-date log is damaged, or most logs are
 */
export function readDirectory(path: string, acceptLoss: boolean): DirectoryState {
  if (!isDirectory(path)) throw new UsageError(`${path}: expected a directory`);
  const subdirectories = readdirSync(path, { withFileTypes: true }).flatMap((entry) =>
    entry.isDirectory() ? [join(path, entry.name)] : [],
  );
  const nodeLogs = [path, ...subdirectories].filter(isDataDirectory).map(readNode);
  const damageRank = ({ damage }: NodeLog) => Number(damage !== null);
  const [newest, ...others] = nodeLogs.sort(
    (a, b) => b.term - a.term || b.index - a.index || damageRank(a) - damageRank(b),
  );
  if (newest === undefined)
    throw new UsageError(
      `${path} has no log: expected a node's data directory, with files such as 00000001.segment, or a folder with several`,
    );
  const stored = { ...newest.load(), otherKeyspaces: others.map(loadOnce) };
  for (const { damage } of others) {
    if (damage !== null) printError(`warning: ${damage}; ${stored.directory} is read instead`);
  }
  // If most logs are damaged, the intact log may have lagged behind the majority.
  const isMostDamaged = nodeLogs.filter(damageRank).length > nodeLogs.length / 2;
  if (newest.damage === null && !isMostDamaged) return stored;
  const loss =
    newest.damage === null
      ? `most directories are damaged: writes after revision ${stored.revision} may be lost`
      : `${newest.damage}: all writes after revision ${stored.revision} are lost`;
  if (!acceptLoss) {
    throw new Error(`${loss}; expected an intact member's directory, or --accept-loss`);
  }
  printError(`warning: ${loss}`);
  return stored;
}

function isDataDirectory(directory: string): boolean {
  const hasLog = listSegments(directory).length > 0 || existsSync(snapshotPath(directory));
  return hasLog || readDamageId(directory) !== null;
}

function readNode(directory: string): NodeLog {
  const release = lock(directory);
  try {
    return readCurrentFormat(directory);
  } catch (error) {
    const isLegacyFormat =
      error instanceof StorageError &&
      error.fault.code === "storage.versionUnknown" &&
      error.fault.version === legacyFormatVersion;
    if (!isLegacyFormat) throw error;
    return readLegacyFormat(directory);
  } finally {
    release();
  }
}

/**
 * Locks the directory, because a running node would keep writing to it. A disk that is mounted read-only cannot be
 * locked, and needs no lock.
 */
function lock(directory: string): () => void {
  try {
    return lockDirectory(directory).release;
  } catch (error) {
    if (error instanceof StorageError && error.fault.code === "storage.unusable") return () => {};
    throw error;
  }
}

function readCurrentFormat(directory: string): NodeLog {
  const { stored, entries, damage } = readLog(directory, sha256Chain);
  const { term = 0, index = 0 } = entries.at(-1) ?? stored?.snapshot.at ?? {};
  const load = (): LoadedState => {
    const machine = createStateMachine({
      sha256: sha256Bytes,
      makeSalt,
      staged: openStagedValues(directory),
    });
    if (stored !== null) {
      const { state, at } = stored.snapshot;
      const manifest = parseManifest(state);
      const steps = machine.restoreWith({ ...at, state }, (decode) => {
        if (manifest === null) return decode;
        const files = listValueFiles(directory, manifest);
        return readIndex(manifest, { directory, files, isBlocking: true });
      });
      if (!finish(steps)) {
        throw new Error(
          `${snapshotPath(directory)} cannot be read: it may have been written by a later version`,
        );
      }
    }
    for (const entry of entries.flatMap(toCommandEntries)) machine.apply(entry);
    const { data } = machine.store();
    return { directory, revision: String(machine.committed().data), data, counter: null };
  };
  return { term, index, damage, load };
}

function readLegacyFormat(directory: string): NodeLog {
  const { snapshot, entries, damage } = readLegacyLog(directory, sha256Chain);
  const { term = 0, index = 0 } = entries.at(-1) ?? snapshot ?? {};
  const load = (): LoadedState => {
    const counter = replayLegacyCounter(snapshot?.state ?? null, entries);
    return { directory, revision: String(index), data: emptyKeyspace(), counter };
  };
  return { term, index, damage, load };
}

function toCommandEntries({ index, term, timeMs, body }: Entry): CommandEntry[] {
  return body.kind === "command" ? [{ index, term, timeMs, payload: body.payload }] : [];
}

function loadOnce({ load }: NodeLog): () => Keyspace {
  let data: Keyspace | null = null;
  return () => {
    data ??= load().data;
    return data;
  };
}
