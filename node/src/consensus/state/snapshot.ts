import type { Frontier } from "../checkpoints/merkle.ts";
import type { Position } from "./log.ts";
import type { Membership } from "./membership.ts";

/** Everything that a replica needs in place of the entries up to `at`. */
export type Snapshot = {
  /** The last entry that the snapshot covers. */
  readonly at: Position;
  /** The membership at `at`. The valid boots and the rosters are stored and sent with the state. */
  readonly membership: Membership;
  /** The frontier of the Merkle tree over the entries up to `at`. */
  readonly tree: Frontier;
  /** The application's state, in its own encoding. */
  readonly state: Uint8Array;
};
