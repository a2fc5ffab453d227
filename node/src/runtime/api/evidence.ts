/** The evidence that a node gives an auditor: entries of its log, and its attestation. */
import type { SignedCheckpoint } from "../../consensus/checkpoints/checkpoint.ts";
import type { Interval } from "../../store/bytes.ts";
import type { SpaceName } from "../../store/writes.ts";
import type { BootProof, GracePeriods } from "../attestation.ts";

export type LogRecord = {
  readonly index: number;
  readonly term: number;
  /** Milliseconds since the Unix epoch, by the leader's clock. */
  readonly time: number;
  readonly kind: "term-start" | "rejoin" | "command" | "mark" | "checkpoint";
  /** The entry's content: for a command its writes; null for a mark. */
  readonly content: unknown;
  /** For increments: the counter's new value, if the caller may read it. */
  readonly application?: "counter";
  readonly result?: number;
  readonly hash: string;
};

export type LogPage = {
  /** Lazy: each entry is converted only when the iterator reaches it. */
  readonly entries: Iterable<LogRecord>;
  /** The first index in the log. Earlier entries are compacted into the snapshot. */
  readonly firstIndex: number;
  readonly lastIndex: number;
};

/** Whether the caller may read these keys of clients, or know the names of these internal keys. */
export type MayRead = (keys: Interval & { readonly space: SpaceName }) => boolean;

/** Everything needed to verify this boot as the members do. Apart from the chain, this works offline. */
export type Attestation = BootProof & {
  /** The guest agent's `vm_config`, for dstack's own verifier. The quote does not cover it. */
  readonly vmConfig?: string;
  /** 64 bytes, hex: the keccak256 hash of the preimage, then the caller's nonce, padded with zeros. */
  readonly reportData: string;
  /** Encoded by `abi.encode` in this order. */
  readonly preimage: {
    readonly domain: string;
    readonly chainId: number;
    readonly contract: string;
    readonly wallet: string;
    readonly bootKey: string;
    readonly tlsKey: string;
    readonly blockNumber: string;
    readonly blockHash: string;
  };
  /**
   * Intel's signed and dated data about the platform's model, as this node would use it now: JSON texts exactly as
   * signed, PEM chains, and lists of revoked certificates as hex of DER. null if the node has none.
   */
  readonly collateral: Readonly<Record<string, string>> | null;
  /**
   * The latest checkpoints that this member signed, oldest first. For a given beginning and index, an honest member
   * only ever signs one log root, and all members sign the same root.
   */
  readonly checkpoints: readonly SignedCheckpoint[];
  /** The quote does not cover these, so they count only over TLS with the attested key. */
  readonly grace: GracePeriods;
};
