/**
 * The messages between `dstack-cluster join`, `leave` and `fault` and the starter: one JSON document a line. The
 * request comes first, then progress, then the result.
 */
import { z } from "zod";
import { readJson } from "../../lib/readJson.ts";
import { nodeNumberMax } from "../../target/ports.ts";

const timeoutMsMax = 86_400_000;
/** `null`: the starter's own default. */
const timeoutMs = z.number().int().positive().max(timeoutMsMax).nullable();

const nodeNumber = z.number().int().min(1).max(nodeNumberMax);

const numbers = z.array(nodeNumber).min(1).readonly();
export const clockOffMsMax = 1_000 * 86_400_000;
export const linkDelayMsMax = 60_000;

/** The behaviour of a node's RPC endpoint: it tells the truth, or one of these. */
export const rpcBehaviours = [
  "true",
  "away",
  "hangs",
  "slow",
  "over-limit",
  "indexing",
  "late-logs",
  "lies-mandate",
  /** Says that another member leads, or that the same one was named again. */
  "lies-leader",
  /** Says that another member leads. */
  "lies-successor",
  "lies-roster",
] as const;

/** Faults of a node's network, RPC endpoint or clock. They need a cluster that was started with `--faults`. */
const environmentFaultSchemas = [
  /**
   * Nothing passes between these nodes and the others, or only some others. If `oneWay`, these still hear them. Earlier partitions are healed, unless `stay` is set.
   */
  z.strictObject({
    kind: z.literal("partition"),
    numbers,
    from: numbers.optional(),
    oneWay: z.boolean(),
    stay: z.boolean().optional(),
  }),
  /** Every chunk between these nodes and the others is delayed by `delayMs`, and by up to `jitterMs` more. */
  z.strictObject({
    kind: z.literal("slow"),
    numbers,
    delayMs: z.number().int().min(0).max(linkDelayMsMax),
    jitterMs: z.number().int().min(0).max(linkDelayMsMax).optional(),
    bytesPerSecond: z.number().int().positive().optional(),
  }),
  /** As if this percentage of packets between these nodes and the others were lost. */
  z.strictObject({
    kind: z.literal("lossy"),
    numbers,
    lossPercent: z.number().int().min(0).max(100),
  }),
  /** Every connection between these nodes and the others ends at once. */
  z.strictObject({ kind: z.literal("reset"), numbers }),
  z.strictObject({
    kind: z.literal("rpc"),
    numbers,
    behaviour: z.enum(rpcBehaviours),
    /** The member that a lie is about, counted in their order; after the last comes the first again. */
    nth: z.number().int().min(0).optional(),
  }),
  /** 0: the clock is right. */
  z.strictObject({
    kind: z.literal("clock"),
    numbers,
    offMs: z.number().int().min(-clockOffMsMax).max(clockOffMsMax),
  }),
] as const;

/** Faults that need the parent of the processes. Each is one step; `dstack-cluster fault` combines them. */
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
  ...environmentFaultSchemas,
] as const;
const faultSchema = z.discriminatedUnion("kind", faultSchemas);

export const requestSchema = z.discriminatedUnion("kind", [
  z.strictObject({ kind: z.literal("join"), timeoutMs }),
  z.strictObject({
    kind: z.literal("leave"),
    number: nodeNumber,
    forget: z.boolean(),
    timeoutMs,
  }),
  ...faultSchemas,
  /** Asks for the faults on nodes that cannot be seen from outside. */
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
export type EnvironmentFaultRequest = z.infer<(typeof environmentFaultSchemas)[number]>;
export type FaultRequest = z.infer<typeof faultSchema>;
/** A fault on a node, for people. */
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
  const read = readJson(line, requestSchema);
  if (read.ok) return read.value;
  return (
    `the request cannot be read (${read.problem}); expected one line such as ` +
    '{"kind":"join","timeoutMs":null}'
  );
}

/** @returns `null` if the line is not a response */
export function parseResponse(line: string): ChangeResponse | null {
  const read = readJson(line, responseSchema);
  return read.ok ? read.value : null;
}

export const cutOffMark: FaultLabel = { text: "cut off", hampers: true };
