/** Applies further commands to a copy of the member's state. The copy shares its versions with the member's store. */
import {
  type CommandEntry,
  createStateMachine,
  type StateMachineOptions,
} from "../../stateMachine/stateMachine.ts";
import { setBaseVersion } from "../../store/keyspace.ts";
import { recordsAt } from "../../store/snapshot.ts";
import type { Steps } from "../../store/steps.ts";
import { emptyStore, type Moment, type Store } from "../../store/store.ts";

export type StateParts = {
  /** It must not be compacted meanwhile. */
  readonly store: Store;
  readonly moment: Moment;
  /** The commands after that moment. A member that restarts without a quorum has not applied its log. */
  readonly commands: readonly CommandEntry[];
};

export type RebuiltState = {
  readonly store: Store;
  readonly moment: Moment;
  /** In hex. */
  readonly stateHash: string;
};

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

function* copyKeys({ store, moment }: StateParts): Steps<Store> {
  const copy = emptyStore();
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
