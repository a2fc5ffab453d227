/** The stored events and state of the chain that the membership contract is on. */
import { table, value, z } from "../../framework/service.ts";

const sharedFieldOptions = (name: string) => ({
  key: `dstack-cluster/events/${name}`,
  automatic: true,
});

export const governanceSources = [
  "clustertoken",
  "staking",
  "governor",
  "timelock",
  "clusterparams",
];
/** The sources of the cluster's own contracts, which are set up together with a cluster. */
export const builtInSources = ["membership", "jobbook", "deploymentbook", ...governanceSources];

export const chainEvent = z.object({
  /** The name under which its contract is followed. */
  source: z.string(),
  /** The sequence number among the source's confirmed events, from 1. */
  nth: z.int(),
  name: z.string(),
  /**
   * The arguments, keyed by name or position, with large numbers as decimal strings. If the event exceeds 250,000
   * bytes, or if anyone can cause it, strings and arrays are truncated. null if the data does not match the ABI.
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
  /** Changes whenever the cursor moves. A member's report counts only for the cursor version that it was made for. */
  version: z.int(),
  /** How many events the source has had. */
  total: z.int(),
  /** The seals on which a quorum agreed when the cursor last moved. Late reports are checked against them. */
  before: z.object({ version: z.int(), seals: z.record(z.string(), z.string()) }).optional(),
});

const handler = z.object({
  /** The `nth` of the last event that the handler has handled. */
  taken: z.int().default(0),
  /** Handled events that the chain has reverted, and that the handler has not undone yet. */
  undo: z.array(z.int()).default([]),
  /** How many of the source's oldest events have been deleted after the handler handled them. */
  forgotten: z.int().default(0),
  /** Whether the handler's timer is set. */
  isBusy: z.boolean().default(false),
  /** How often the next event has failed, the last reason, and when it is retried. */
  attempts: z.int().default(0),
  error: z.string().nullable().default(null),
  retryMs: z.number().nullable().default(null),
  /** The most recent events that the handler skipped, newest last, each with its error. */
  passed: z.array(z.object({ nth: z.int(), error: z.string() })).default([]),
});
export type HandlerState = z.infer<typeof handler>;
export const initialHandlerState: HandlerState = handler.parse({});

/**
 * Whether any service needs the chain's time. Other services' commands may set it too. It lets an idle cluster avoid
 * writing to the log.
 */
export const chainWanted = value(z.boolean(), sharedFieldOptions("wanted"));

/** For services that handle events: add these to their own tables. Only the code in this folder writes them. */
export const onChain = {
  /** The newest confirmed block. Deadlines run on its `timestamp`, never on a host's clock. */
  chainTime: value(block, sharedFieldOptions("time")),
  chainEvents: table(chainEvent, sharedFieldOptions("events")),
  chainCursors: table(cursor, sharedFieldOptions("cursors")),
  chainHandlers: table(handler, sharedFieldOptions("handlers")),
};

const digits = 12;

/** Builds the key of an event (by `nth`) or of a block, such that the newest sorts first. */
export function newestFirst(source: string, nth: number): string {
  return `${source}/${String(10 ** digits - 1 - nth).padStart(digits, "0")}`;
}
