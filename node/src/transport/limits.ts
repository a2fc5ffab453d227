import { commandBytesMax, entryBytesMax } from "../stateMachine/limits.ts";

/** Bounds on what peers and strangers (connections that are not verified yet) may cost. Tests can override each of them. */
export type Limits = {
  /**
   * Largest frame between verified peers: the largest entry, with room. Usual writes and chunks of a snapshot are far
   * smaller, because long frames take long to read.
   */
  readonly frameBytesMax: number;
  /** Largest command that a member forwards: a client's, with its service's name and idempotency key. */
  readonly commandBytesMax: number;
  /** Largest first frame: a stranger may send no more. */
  readonly helloBytesMax: number;
  /** Time to connect to a peer. If a packet was lost, we dial again sooner than TCP would. */
  readonly connectMs: number;
  /** Time for a stranger's TLS handshake, and again for its hello. */
  readonly helloMs: number;
  /** Time to verify the attestation in a hello. */
  readonly verifyMs: number;
  /** Connections that are not verified yet. */
  readonly strangersMax: number;
  /** Verified inbound channels of one member, because its host may run any number of clones. */
  readonly bootsPerMemberMax: number;
  /** Unsent bytes of one channel. */
  readonly bufferBytesMax: number;
  /** A channel is closed if nothing was heard over it for so long. */
  readonly silenceMs: number;
  /** A leader's heartbeats are repeated once its main thread was busy for `lateMs`, then every `repeatMs`. */
  readonly lateMs: number;
  readonly repeatMs: number;
  /** Repeating ends after this time: then the main thread hangs, and the others need another leader. */
  readonly repeatMsMax: number;
  /** The total time of repeating in a minute. Stalls of at most `freeStallMs` depose no leader, and do not count. */
  readonly repeatMsPerMinute: number;
  readonly freeStallMs: number;
  /** Requests in flight of one channel, in each direction. */
  readonly requestsMax: number;
  readonly redialMsMin: number;
  readonly redialMsMax: number;
  /** Time to send what is buffered when closing. */
  readonly closeMs: number;
  /** Streams of one name that enter at a member, and again those that come out there. */
  readonly streamsMax: number;
  /** TLS handshakes for streams to one member at once. There they count among `strangersMax`. */
  readonly streamDialsMax: number;
  /** How often open streams are checked. */
  readonly streamSweepMs: number;
  /** Streams end once their member has had no channel for so long. A short loss should not end a long copy. */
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
  strangersMax: 64,
  bootsPerMemberMax: 8,
  bufferBytesMax: 16 * mebibyte,
  // Channels are pinged several times meanwhile. After a network cut, TCP resends only after about as long again.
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
