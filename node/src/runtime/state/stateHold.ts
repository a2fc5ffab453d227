/** Keeps the committed state readable at every moment from now on, for a reader that does not know its moment yet. */
import type { Checkpoint } from "../../consensus/checkpoints/checkpoint.ts";
import type { StateMachine } from "../../stateMachine/stateMachine.ts";
import type { Moment, Store } from "../../store/store.ts";
import { noHold, type ValueHold } from "../../store/storedValues.ts";
import type { Marks } from "./marks.ts";
import type { StoreFiles } from "./storeFiles.ts";

export type StateHold = {
  readonly store: Store;
  /**
   * The moment at which the state had the checkpoint's hash. It is null if this member has not hashed that state, if
   * the state is older than the hold, or if a snapshot has replaced the store.
   */
  findMoment(checkpoint: Pick<Checkpoint, "index" | "stateHash">): Moment | null;
  /** Lets compaction free memory again. Versions that were listed before stay valid. */
  readonly releaseHistory: () => void;
  readonly narrowValues: ValueHold["narrow"];
  readonly releaseValues: () => void;
};

export function holdState(
  machine: StateMachine,
  marks: Pick<Marks, "findMoment">,
  files: StoreFiles | undefined,
): StateHold {
  const [store, since] = [machine.store(), machine.committed()];
  const values = files?.values.hold() ?? noHold;
  return {
    store,
    findMoment({ index, stateHash }) {
      const moment = machine.store() === store ? marks.findMoment(index, stateHash) : null;
      const isHeld = moment !== null && moment.data >= since.data && moment.system >= since.system;
      return isHeld ? moment : null;
    },
    releaseHistory: machine.holdHistory(),
    narrowValues: values.narrow,
    releaseValues: values.release,
  };
}
