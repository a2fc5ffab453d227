/** The stored events and state of the chain that the membership contract is on. */
import { table, value, z } from "../../framework/service.ts";

const key = (name: string) => ({ key: `dstack-cluster/events/${name}`, guarded: true });

export const chainEvent = z.object({
  /** The name under which its contract is followed. */
  source: z.string(),
  /** Counts the source's confirmed events, from 1. */
  nth: z.int(),
  name: z.string(),
  /**
   * By name or position, with large numbers as decimal text. If the event exceeds 250,000 bytes, or strangers can cause
   * it, texts and lists keep only their start. null if the data does not match the ABI.
   */
  args: z.record(z.string(), z.json()).nullable(),
  /** Why `args` is null. Events from earlier releases lack it. */
  mismatch: z.string().optional(),
  /** The log as the contract wrote it; `data` is null if it is long. Events from earlier releases lack it. */
  raw: z.object({ topics: z.array(z.string()), data: z.string().nullable() }).optional(),
  /** All hex is in lower case. */
  contract: z.string(),
  block: z.int(),
  blockHash: z.string(),
  transaction: z.string(),
  /** Its position among all events of its block. */
  logIndex: z.int(),
  /** `reverted`: its block is no longer on the chain. */
  state: z.enum(["confirmed", "reverted"]),
});
export type ChainEvent = z.infer<typeof chainEvent>;

/** A block on which a quorum of members agrees. */
export const block = z.object({
  block: z.int(),
  hash: z.string(),
  /** The block's own time, in seconds since the Unix epoch. */
  timestamp: z.int(),
});
export type Block = z.infer<typeof block>;

/** How far a source was read. */
export const readPosition = block.extend({
  /** For a block with more events than one report holds: the `logIndex` of the last event that was read. */
  upTo: z.int().optional(),
});
export type ReadPosition = z.infer<typeof readPosition>;

export const cursor = readPosition.extend({
  /** Changes with the cursor. A member's report counts for the cursor that it was made for. */
  version: z.int(),
  /** How many events the source has had. */
  total: z.int(),
  /** The seals that the last change was agreed on, for members that report later. */
  before: z.object({ version: z.int(), seals: z.record(z.string(), z.string()) }).optional(),
});

const handler = z.object({
  /** The last event that it handled, by `nth`. */
  taken: z.int().default(0),
  /** Events that it handled and the chain reverted, which it has not been told yet. */
  undo: z.array(z.int()).default([]),
  /** How many of the source's first events were deleted after it had handled them. */
  forgotten: z.int().default(0),
  /** Whether its timer is set. */
  isBusy: z.boolean().default(false),
  /** How often the next event has failed, the last reason, and when it is retried. */
  attempts: z.int().default(0),
  error: z.string().nullable().default(null),
  retryMs: z.number().nullable().default(null),
  /** The last events that it skipped, the newest last, and why. */
  passed: z.array(z.object({ nth: z.int(), error: z.string() })).default([]),
});
export type HandlerState = z.infer<typeof handler>;
export const idle: HandlerState = handler.parse({});

/** Whether somebody needs the chain's time. Other services' commands may set it too. An idle cluster writes nothing. */
export const chainWanted = value(z.boolean(), key("wanted"));

/** For services that handle events: add these to their own tables. Only this folder writes them. */
export const onChain = {
  /** The newest confirmed block. Deadlines run on its `timestamp`, never on a host's clock. */
  chainTime: value(block, key("time")),
  chainEvents: table(chainEvent, key("events")),
  chainCursors: table(cursor, key("cursors")),
  chainHandlers: table(handler, key("handlers")),
};

const digits = 12;

/** The key of an event (by `nth`) or of a block, so that the newest comes first. */
export function newestFirst(source: string, nth: number): string {
  return `${source}/${String(10 ** digits - 1 - nth).padStart(digits, "0")}`;
}
