import type { MemberId } from "../consensus/state/ids.ts";

/** Why a connection is rejected. The reason is also the label of the metric. */
export type RejectionReason =
  /** Not a valid frame or message, or a message that does not belong on this channel. */
  | "garbage"
  | "oversized"
  /** No certificate, or one whose key is not Ed25519. */
  | "certificate"
  /** A hello for another chain or contract. */
  | "cluster"
  /** A hello that names a different key than the channel's key, so it was copied from another boot. */
  | "replay"
  | "not-a-member"
  /** A member, but not the one that was dialled. */
  | "wrong-member"
  /** The attestation is not valid for the key. */
  | "proof"
  | "protocol-version"
  /** No handshake or hello in time. */
  | "timeout"
  /** A proxy sent no valid PROXY header. */
  | "proxy-header"
  /** Too many unverified connections: this one was closed to make room. */
  | "crowded";

export type Rejection = {
  readonly kind: "rejection";
  readonly reason: RejectionReason;
  /** One line that says what was wrong and what was expected. */
  readonly detail: string;
  /** The fault of a rejected proof, with the check, the expected and the actual value. */
  readonly fault?: unknown;
  /** For a hello: the member on the roster that it named. Somebody else may have sent it. */
  readonly claimedMember?: MemberId;
};

const detailCharactersMax = 200;

export function rejection(reason: RejectionReason, detail: string): Rejection {
  return { kind: "rejection", reason, detail: detail.slice(0, detailCharactersMax) };
}
