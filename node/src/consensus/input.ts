/** Everything that can happen to a replica. */
import type { Certificate, SignedCheckpoint } from "./checkpoints/checkpoint.ts";
import type { Message, NoConfidence, Removal } from "./message.ts";
import type { ContractView } from "./state/contractView.ts";
import type { Boot, BootKey, Hash, MemberId, Term } from "./state/ids.ts";

/** Identifies one waiting client call. The runtime chooses it, and effects return it. */
export type Ticket = number;

/** Time passed. `monotonicMs` never decreases within a boot; `wallMs` is for information only. */
export type Tick = { readonly kind: "tick"; readonly monotonicMs: number; readonly wallMs: number };
export type ViewRead = { readonly kind: "view"; readonly view: ContractView };
/**
 * This process itself registered its boot key with the contract, so it has not forgotten anything.
 */
export type Registered = { readonly kind: "registered" };
/** All boots that currently fail attestation. This replica's boot may be among them. */
export type Attested = { readonly kind: "attested"; readonly refusedBoots: readonly BootKey[] };
/**
 * The members with which this boot is currently exchanging quotes. The list includes this boot's own member until the
 * boot has started and verified its own quote.
 */
export type Attesting = { readonly kind: "attesting"; readonly members: readonly MemberId[] };
/** The result of probing the endpoints at which members serve clients. */
export type EndpointsProbed = {
  readonly kind: "endpoints-probed";
  /** The leader, if its endpoint has not responded for too long. */
  readonly unreachableLeader: MemberId | null;
  /** How long the leader's endpoint has been unresponsive. */
  readonly unreachableMs: number;
  readonly reachable: readonly MemberId[];
};
/** Whether this member's wallet holds too little for a cold start. Until this input, it is assumed to hold enough. */
export type BalanceChecked = { readonly kind: "balance-checked"; readonly cannotPay: boolean };
/** The members that the contract's owner permits the next cold start to omit. */
export type PermitRead = { readonly kind: "permit-read"; readonly absent: readonly MemberId[] };
/** Messages can now reach this boot, until it is `disconnected`. */
export type Connected = { readonly kind: "connected"; readonly boot: Boot };
export type Disconnected = { readonly kind: "disconnected"; readonly boot: Boot };
/** Whether a connected boot responds to this boot's messages. A peer may be able to send but not to receive. */
export type ResponsivenessChanged = {
  readonly kind: "responsiveness-changed";
  readonly boot: Boot;
  readonly isResponsive: boolean;
};
export type Received = {
  readonly kind: "received";
  readonly from: Boot;
  readonly message: Message;
};
/** Commands to append, in order. */
export type Propose = {
  readonly kind: "propose";
  readonly wallMs: number;
  readonly commands: readonly { readonly ticket: Ticket; readonly payload: Uint8Array }[];
};
/** Linearizable reads that wait until the leader has confirmed its quorum. */
export type Read = { readonly kind: "read"; readonly tickets: readonly Ticket[] };
/** A leader has told this member that a write which it forwarded is committed at this place. */
export type WriteCommitted = {
  readonly kind: "write-committed";
  readonly index: number;
  readonly term: Term;
};
/** All writes requested up to this point are durable. */
export type Persisted = {
  readonly kind: "persisted";
  readonly promisedTerm: Term;
  readonly lastIndex: number;
  readonly lastHash: Hash;
};
/** The application's state at `index`, which this replica has applied. */
export type StateCaptured = {
  readonly kind: "state-captured";
  readonly index: number;
  readonly state: Uint8Array;
  /** Shortens the tail of the log that is kept from before the snapshot, for a disk with little room. */
  readonly tailBytesMax?: number;
  /** At most `index`. The commands up to it and all earlier snapshots hold erased data, so they are kept for nobody. */
  readonly erasedIndex?: number;
};
/** The outcome of `fetch-files` for exactly this state. */
export type FilesFetched = {
  readonly kind: "files-fetched";
  readonly state: Uint8Array;
  /** The same state in this replica's own files, which are verified and durable; null if the fetch has failed. */
  readonly ownState: Uint8Array | null;
};
/** Hash of the application's state at the mark at `index`, which this replica has applied. */
export type StateHashed = {
  readonly kind: "state-hashed";
  readonly index: number;
  readonly stateHash: Hash;
};
/** This member's own signature over a checkpoint, as requested. */
export type CheckpointSigned = {
  readonly kind: "checkpoint-signed";
  readonly signed: SignedCheckpoint;
};
/** This member's own vote, signed as requested. */
export type VoteSigned = { readonly kind: "vote-signed"; readonly vote: NoConfidence };
/** This member's own consent to a removal, signed as requested. */
export type RemovalSigned = { readonly kind: "removal-signed"; readonly removal: Removal };
/** The cluster-wide limit on how long a leader may be silent was set or cleared. */
export type TimeoutChanged = {
  readonly kind: "timeout-changed";
  readonly suspectAfterMs: number;
};
/**
 * The leader hands over before it stops: to `successor`, or to the member
 * that lacks the fewest entries.
 */
export type StepDown = { readonly kind: "step-down"; readonly successor: MemberId | null };

/** A call waits for a certificate that covers this entry. The runtime repeats this input until there is one. */
export type CheckpointRequested = { readonly kind: "checkpoint-requested"; readonly index: number };
/** An anchor should cover this entry without waiting for the interval. */
export type AnchorRequested = { readonly kind: "anchor-requested"; readonly index: number };
/** This node has a receipt for its anchor. */
export type AnchorMined = { readonly kind: "anchor-mined"; readonly certificate: Certificate };

export type Input =
  | Tick
  | ViewRead
  | Registered
  | Attested
  | Attesting
  | EndpointsProbed
  | BalanceChecked
  | PermitRead
  | Connected
  | Disconnected
  | ResponsivenessChanged
  | Received
  | Propose
  | Read
  | WriteCommitted
  | Persisted
  | StateCaptured
  | FilesFetched
  | StateHashed
  | CheckpointRequested
  | AnchorRequested
  | AnchorMined
  | CheckpointSigned
  | VoteSigned
  | RemovalSigned
  | TimeoutChanged
  | StepDown;
