import { commandBytesMax, entryBytesMax } from "../stateMachine/limits.ts";

/** Limits on the resources that peers and unverified connections may use. Tests can override each limit. */
export type Limits = {
  /**
   * Largest frame between verified peers: the largest entry, plus headroom. Usual writes and snapshot chunks are far
   * smaller, because long frames take long to read.
   */
  readonly frameBytesMax: number;
  /**
   * Largest command that a member forwards: a client's largest command, plus its service's name and idempotency key.
   */
  readonly commandBytesMax: number;
  /** Largest first frame, which is all that an unverified connection may send. */
  readonly helloBytesMax: number;
  /** Time to connect to a peer. If a packet was lost, we dial again sooner than TCP would. */
  readonly connectMs: number;
  /** Timeout for the TLS handshake of an unverified connection. The same timeout then applies to its hello. */
  readonly helloMs: number;
  /** Time to verify the attestation in a hello. */
  readonly verifyMs: number;
  /** Maximum number of connections that are not verified yet. */
  readonly unverifiedConnectionsMax: number;
  /** Maximum number of verified inbound channels from one member, because its host may run any number of clones. */
  readonly bootsPerMemberMax: number;
  /** Unsent bytes of one channel. */
  readonly bufferBytesMax: number;
  /** A channel is closed if nothing was received over it for this long. */
  readonly silenceMs: number;
  /** A leader's heartbeats are repeated once its main thread was busy for `lateMs`, then every `repeatMs`. */
  readonly lateMs: number;
  readonly repeatMs: number;
  /**
   * Repeating ends after this time. The main thread is then considered hung, and the other members need a new leader.
   */
  readonly repeatMsMax: number;
  /**
   * The total time per minute for which heartbeats may be repeated. Stalls of at most `freeStallMs` are too short to
   * depose a leader, and do not count.
   */
  readonly repeatMsPerMinute: number;
  readonly freeStallMs: number;
  /** Requests in flight of one channel, in each direction. */
  readonly requestsMax: number;
  readonly redialMsMin: number;
  readonly redialMsMax: number;
  /** Time to send what is buffered when closing. */
  readonly closeMs: number;
  /**
   * Maximum number of streams with one name that enter at a member. The same limit applies separately to streams that
   * exit there.
   */
  readonly streamsMax: number;
  /**
   * Maximum number of concurrent TLS handshakes for streams to one member. At that member they count towards
   * `unverifiedConnectionsMax`.
   */
  readonly streamDialsMax: number;
  /** How often open streams are checked. */
  readonly streamSweepMs: number;
  /**
   * Streams end once their member has had no channel for this long. A short outage should not abort a long transfer.
   */
  readonly streamSilenceMs: number;
};

const kibibyte = 1024;
const mebibyte = 1024 * kibibyte;

export const defaultLimits: Limits = {
  frameBytesMax: entryBytesMax + mebibyte,
  commandBytesMax: commandBytesMax + kibibyte,
  helloBytesMax: 128 * kibibyte,
  connectMs: 1_500,
  helloMs: 5_000,
  verifyMs: 10_000,
  unverifiedConnectionsMax: 64,
  bootsPerMemberMax: 8,
  bufferBytesMax: 16 * mebibyte,
  // Channels are pinged several times within this time. After a network outage, TCP retransmits only after a further
  // delay about as long as the outage.
  silenceMs: 3_000,
  lateMs: 250,
  repeatMs: 150,
  repeatMsMax: 3_000,
  repeatMsPerMinute: 5_000,
  freeStallMs: 1_000,
  requestsMax: 4_096,
  redialMsMin: 50,
  redialMsMax: 1_000,
  closeMs: 500,
  streamsMax: 256,
  streamDialsMax: 4,
  streamSweepMs: 500,
  streamSilenceMs: 12_000,
};
