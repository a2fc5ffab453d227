/** The operations that wait in the timelocks of a contract's owner and pending owner. `--json` prints these types. */
import type { Hex } from "ox/Hex";

export type PendingOperations = {
  /** The owner, and then the pending owner if there is one. Empty if they could not be read. */
  readonly owners: readonly Owner[];
  /** The earliest first. */
  readonly operations: readonly PendingOperation[];
  /** If false, further operations may be pending. */
  readonly isComplete: boolean;
  /** The endpoints' errors, if they are why the list is incomplete. */
  readonly problem?: string;
};

export type Owner = {
  readonly role: "owner" | "pending owner";
  readonly address: Hex;
  /** null if it reports no delay. */
  readonly timelock: (Pick<Timelock, "delaySeconds" | "code"> & { coverage: Coverage }) | null;
};

export type Timelock = {
  readonly address: Hex;
  readonly delaySeconds: number;
  readonly code: "plain" | "governance" | "unknown";
};

/**
 * `all`: no other operation is pending. `announced`: all events were read, but unknown code or an unknown constructor
 * may have stored an operation without one. `partial`: the search was cut short.
 */
export type Coverage = "all" | "announced" | "partial";

export type PendingOperation = {
  readonly timelock: Hex;
  /** null if only the timelock's storage shows the operation. */
  readonly id: Hex | null;
  /** The hash of its slot in that storage. */
  readonly slotHash: Hex;
  readonly readyAtMs: number;
  /** By the chain's clock. Only proposals of the governance expire. */
  readonly state: "waiting" | "ready" | "expired";
  /** null if no events were found that match its id. */
  readonly calls: readonly PendingCall[] | null;
};

export type Call = { readonly to: Hex; readonly value: bigint; readonly data: Hex };

/** `what` is safe to print. `to` and `data` are in lower case. */
export type PendingCall = Pick<Call, "to" | "data"> & { readonly what: string };
