/** Puts the state at a mark together in a store of its own, which shares its versions with the member's store. */
import {
  type CommandEntry,
  createStateMachine,
  type StateMachineOptions,
} from "../../stateMachine/stateMachine.ts";
import type { Bytes } from "../../store/bytes.ts";
import { setBaseVersion } from "../../store/keyspace.ts";
import { recordsAt } from "../../store/snapshot.ts";
import type { Steps } from "../../store/steps.ts";
import { emptyStore, type Moment, type Store } from "../../store/store.ts";
import {
  noHold,
  StoredVersion,
  unavailable,
  type ValueFile,
  ValueUnavailableError,
} from "../../store/storedValues.ts";
import type { Version } from "../../store/version.ts";
import type { Replaced } from "./replacedVersions.ts";

export type StateParts = {
  /** It must not be compacted meanwhile. */
  readonly store: Store;
  readonly moment: Moment;
  /** The versions of that moment which the store may have dropped. */
  readonly replaced: readonly Replaced[];
  /** The commands from that moment to the mark. A member that restarts without a quorum has not applied its log. */
  readonly commands: readonly CommandEntry[];
};

/** The caller must compare the hash, which is in hex, because a part may be missing or damaged. */
export type RebuiltState = {
  readonly store: Store;
  readonly moment: Moment;
  readonly stateHash: string;
};

const versionsPerStep = 128;

export function* rebuildState(
  parts: StateParts,
  options: StateMachineOptions,
): Steps<RebuiltState> {
  // The commands may switch to the files of a restore, which the member's own store does not use yet.
  const staged = options.staged && { open: options.staged.open, adopt: () => undefined };
  const machine = createStateMachine({ ...options, staged });
  yield* machine.restoreWith({ state: new Uint8Array(), index: 0 }, () => copyKeys(parts));
  for (const command of parts.commands) {
    yield* machine.applyInSteps(command);
    yield;
  }
  const stateHash = Buffer.from(yield* machine.hash(), "latin1").toString("hex");
  return { store: machine.store(), moment: machine.committed(), stateHash };
}

function* copyKeys({ store, moment, replaced }: StateParts): Steps<Store> {
  const copy = emptyStore();
  for (const [index, { space, version }] of replaced.entries()) {
    const isGone = version instanceof StoredVersion && version.file.isDeleted === true;
    setBaseVersion(copy[space], isGone ? createLostVersion(version, version.valueHash) : version);
    if (index % versionsPerStep === 0) yield;
  }
  for (const space of ["system", "data"] as const) {
    for (const record of recordsAt(store[space], moment[space])) {
      if (record === null) yield;
      else setBaseVersion(copy[space], record);
    }
    copy[space].revision = moment[space];
  }
  copy.compacted = moment.compacted;
  return copy;
}

const noFile: ValueFile = {
  name: "",
  reader: {
    read({ modRevision }) {
      throw new ValueUnavailableError(modRevision);
    },
    // There is nothing to load, so these versions must stay out of the batches of real files.
    isCached: () => true,
    load: async () => undefined,
    hold: () => noHold,
  },
};

/** A version of whose value only the hash is left. */
export function createLostVersion(fields: Version, valueHash: Bytes): StoredVersion {
  const version = new StoredVersion(fields, { file: noFile, offset: 0, valueBytes: 0, valueHash });
  version.cachePosition = unavailable;
  return version;
}

export function hasFile(version: Version): version is StoredVersion {
  return version instanceof StoredVersion && version.file !== noFile;
}
