/**
 * The messages that `dstack-cluster join`, `leave` and `fault` exchange with the supervisor (the process that runs `dstack-cluster start`), as one JSON document per
 * line. The client sends a request, and the supervisor responds with progress messages and then the result.
 */
import { z } from "zod";
import { nodeNumberMax, providerCount } from "../../clusterAccess/ports.ts";
import { readJson } from "../../lib/readJson.ts";

const timeoutMsMax = 86_400_000;
/** `null` selects the supervisor's default timeout. */
const timeoutMs = z.number().int().positive().max(timeoutMsMax).nullable();

const nodeNumber = z.number().int().min(1).max(nodeNumberMax);

const numbers = z.array(nodeNumber).min(1).readonly();
export const clockOffMsMax = 1_000 * 86_400_000;
export const linkDelayMsMax = 60_000;

/** How a node's RPC endpoint behaves. "true" is correct behaviour, and every other value is a fault; "away" means unreachable. */
export const rpcBehaviours = [
  "true",
  "away",
  "hangs",
  "slow",
  "over-limit",
  "indexing",
  "late-logs",
  "lies-mandate",
  /** Reports a false new mandate, whose leader may be another member or the current leader. */
  "lies-leader",
  /** Reports a false new mandate, whose leader is always another member. */
  "lies-successor",
  "lies-roster",
] as const;

/** How one of the production shape's RPC providers behaves. */
export const providerBehaviours = ["healthy", "503", "hangs", "lies", "stuck"] as const;
/** Each has its own account with every provider. */
export const providerCallers = ["members", "clients"] as const;

/** Faults of a node's network, RPC endpoint or clock. They need a cluster that was started with `--faults`. */
const environmentFaultSchemas = [
  /**
   * Blocks all traffic between these nodes and the nodes in `from`, by default all other nodes. With `oneWay`, these
   * nodes still receive but cannot send. Earlier partitions are healed, unless `stay` is set.
   */
  z.strictObject({
    kind: z.literal("partition"),
    numbers,
    from: numbers.optional(),
    oneWay: z.boolean(),
    stay: z.boolean().optional(),
  }),
  /**
   * Delays all traffic between these nodes and the other nodes by `delayMs`, plus a random time of up to `jitterMs`.
   */
  z.strictObject({
    kind: z.literal("slow"),
    numbers,
    delayMs: z.number().int().min(0).max(linkDelayMsMax),
    jitterMs: z.number().int().min(0).max(linkDelayMsMax).optional(),
    bytesPerSecond: z.number().int().positive().optional(),
  }),
  /** Simulates the loss of this percentage of packets between these nodes and the other nodes. */
  z.strictObject({
    kind: z.literal("lossy"),
    numbers,
    lossPercent: z.number().int().min(0).max(100),
  }),
  /** Resets every connection between these nodes and the other nodes. */
  z.strictObject({ kind: z.literal("reset"), numbers }),
  z.strictObject({
    kind: z.literal("rpc"),
    numbers,
    behaviour: z.enum(rpcBehaviours),
    /** The index of the member that a false response is about, modulo the number of members. */
    nth: z.number().int().min(0).optional(),
  }),
  /** Shifts these nodes' wall clocks by `offMs`. An offset of 0 restores the correct time. */
  z.strictObject({
    kind: z.literal("clock"),
    numbers,
    offMs: z.number().int().min(-clockOffMsMax).max(clockOffMsMax),
  }),
] as const;

/**
 * Faults that only the supervisor can inject. Each is a single action, and `dstack-cluster fault` combines them.
 * `part-fault` concerns the chain or the guest agents, and its action `let-go` clears all network, RPC, provider
 * and clock faults.
 */
const faultSchemas = [
  z.strictObject({
    kind: z.literal("node-fault"),
    act: z.enum(["kill", "start", "pause", "resume", "clone", "end-clone"]),
    number: nodeNumber,
  }),
  z.strictObject({
    kind: z.literal("part-fault"),
    act: z.enum(["stop-chain", "start-chain", "stop-agents", "start-agents", "let-go"]),
  }),
  z.strictObject({
    kind: z.literal("provider"),
    number: z.number().int().min(1).max(providerCount),
    behaviour: z.enum(providerBehaviours),
    only: z.enum(providerCallers).optional(),
  }),
  ...environmentFaultSchemas,
] as const;
export const faultSchema = z.discriminatedUnion("kind", faultSchemas);

export const requestSchema = z.discriminatedUnion("kind", [
  z.strictObject({ kind: z.literal("join"), timeoutMs }),
  z.strictObject({
    kind: z.literal("leave"),
    number: nodeNumber,
    forget: z.boolean(),
    timeoutMs,
  }),
  ...faultSchemas,
  /**
   * Lists the injected faults on each node that other processes cannot observe. Each is returned as a `note` response.
   */
  z.strictObject({ kind: z.literal("notes") }),
]);

export const responseSchema = z.discriminatedUnion("kind", [
  z.object({ kind: z.literal("progress"), text: z.string() }),
  z.object({
    kind: z.literal("note"),
    number: nodeNumber,
    text: z.string(),
    hampers: z.boolean(),
  }),
  /** The node that has joined or left. */
  z.object({ kind: z.literal("changed"), number: nodeNumber }),
  z.object({ kind: z.literal("done") }),
  z.object({ kind: z.literal("failed"), reason: z.string() }),
]);

export type RpcBehaviour = (typeof rpcBehaviours)[number];
export type ProviderCallers = (typeof providerCallers)[number];
export type ProviderBehaviour = (typeof providerBehaviours)[number];
export type EnvironmentFaultRequest = z.infer<(typeof environmentFaultSchemas)[number]>;
export type FaultRequest = z.infer<typeof faultSchema>;
/** A human-readable label for a fault on a node. */
export type FaultLabel = {
  readonly text: string;
  /** Whether the node may fail to serve as long as the fault lasts. */
  readonly hampers: boolean;
};

export type NodeFaultLabel = FaultLabel & { readonly number: number };
export type ChangeRequest = z.infer<typeof requestSchema>;
export type ChangeResponse = z.infer<typeof responseSchema>;

export const timeoutSecondsMax = timeoutMsMax / 1_000;

/** @returns the request, or what is wrong with the line */
export function parseRequest(line: string): ChangeRequest | string {
  const parsed = readJson(line, requestSchema);
  if (parsed.ok) return parsed.value;
  return (
    `the request cannot be read (${parsed.problem}); expected one line such as ` +
    '{"kind":"join","timeoutMs":null}'
  );
}

/** @returns `null` if the line is not a response */
export function parseResponse(line: string): ChangeResponse | null {
  const parsed = readJson(line, responseSchema);
  return parsed.ok ? parsed.value : null;
}

export const cutOffLabel: FaultLabel = { text: "cut off", hampers: true };
