/**
 * A counter client: it runs one operation at a time, at random nodes. It retries an increment with an idempotency key
 * at other nodes until one acknowledges it. It never retries an increment without a key.
 */
import { setTimeout as delay } from "node:timers/promises";
import { z } from "zod";
import type { Random } from "../../../lib/random.ts";
import type { NodeUnderTest } from "../../clusterUnderTest.ts";
import type { Operation, OperationKind, Recorder } from "../history.ts";
import { type Call, call, type Reply } from "./call.ts";

export type Caller = {
  readonly client: number;
  readonly nodes: readonly NodeUnderTest[];
  /** Whether `nodes` are sidecars, each of which leads to any member. */
  readonly isBehindSidecars: boolean;
  readonly recorder: Recorder;
};

export type ClientOptions = Caller & {
  readonly random: Random;
  /** Pause between operations, on average. */
  readonly pauseMs: number;
  /** Ends the client after the current operation. */
  readonly signal: AbortSignal;
};

type PlannedOperation = Pick<Operation, "kind" | "by" | "key">;
type AttemptsResult = {
  readonly node: number;
  readonly askedNs: number;
  readonly attempts: number;
  readonly reply: Reply;
  /** An earlier attempt may have taken effect. */
  readonly mayHaveApplied: boolean;
};

const attemptTimeoutMs = 3_000;
const retryPauseMs = 30;
/** An increment that is not acknowledged within this time is abandoned, with an unknown outcome. */
const callTimeoutMs = 20_000;
/** The share of each kind of operation. */
const operationMix: readonly (readonly [OperationKind | "keyless", number])[] = [
  ["increment", 0.55],
  ["keyless", 0.1],
  ["repeat", 0.05],
  ["read", 0.2],
  ["local-read", 0.1],
];
const responseSchema = z.object({ value: z.number(), term: z.number(), index: z.number() });

export async function runClient(options: ClientOptions): Promise<void> {
  const { random, signal, pauseMs } = options;
  let lastIncrement: PlannedOperation | null = null;
  let node = random.integer(0, options.nodes.length - 1);
  while (!signal.aborted) {
    if (random.chance(0.3)) node = random.integer(0, options.nodes.length - 1);
    const planned = drawOperation(options, lastIncrement);
    const { operation, lastNode } = await execute(options, planned, node);
    if (operation.outcome === "ok" && operation.kind === "increment" && operation.key !== null)
      lastIncrement = planned;
    node = operation.outcome === "ok" ? lastNode : (lastNode + 1) % options.nodes.length;
    const ms = operation.outcome === "ok" ? pauseMs * 2 * random.float() : retryPauseMs;
    await delay(ms, undefined, { signal }).catch(() => undefined);
  }
}

function drawOperation(
  { random, recorder }: ClientOptions,
  lastIncrement: PlannedOperation | null,
): PlannedOperation {
  let remainingShare = random.float();
  const [kind] = operationMix.find(([, share]) => {
    remainingShare -= share;
    return remainingShare < 0;
  }) ?? ["read"];
  switch (kind) {
    case "read":
    case "local-read":
      return { kind, by: null, key: null };
    case "repeat":
      return lastIncrement === null
        ? { kind: "read", by: null, key: null }
        : { ...lastIncrement, kind };
    case "keyless":
      return { kind: "increment", by: recorder.nextId(), key: null };
    default: {
      const by = recorder.nextId();
      return { kind, by, key: `chaos-${by}` };
    }
  }
}

/** Sends one increment with an idempotency key to the given node. */
export async function incrementOnce(options: Caller, node: number): Promise<Operation> {
  const by = options.recorder.nextId();
  const { operation } = await execute(options, { kind: "increment", by, key: `chaos-${by}` }, node);
  return operation;
}

async function execute(
  options: Caller,
  planned: PlannedOperation,
  firstNode: number,
): Promise<{ readonly operation: Operation; readonly lastNode: number }> {
  const { recorder, client } = options;
  const [id, invokedNs] = [recorder.nextId(), recorder.nowNs()];
  const { node, askedNs, attempts, reply, mayHaveApplied } = await sendWithRetries(
    options,
    planned,
    firstNode,
  );
  const response = reply.outcome === "ok" ? responseSchema.parse(reply.body) : null;
  const operation: Operation = {
    id,
    client,
    ...planned,
    invokedNs,
    completedNs: recorder.nowNs(),
    outcome: reply.outcome === "failed" && mayHaveApplied ? "unknown" : reply.outcome,
    value: response?.value ?? null,
    index: response?.index ?? null,
    term: response?.term ?? null,
    node: options.isBehindSidecars ? null : node,
    askedNs,
    attempts,
    error: reply.outcome === "ok" ? null : reply.error,
  };
  recorder.add(operation);
  return { operation, lastNode: node };
}

async function sendWithRetries(
  options: Caller,
  planned: PlannedOperation,
  firstNode: number,
): Promise<AttemptsResult> {
  const { nodes, recorder } = options;
  const deadlineMs = performance.now() + callTimeoutMs;
  let node = firstNode;
  let mayHaveApplied = false;
  for (let attempts = 1; ; attempts += 1) {
    const askedNs = recorder.nowNs();
    const reply = await call({
      ...toCall(planned, nodes[node]?.url ?? ""),
      root: nodes[node]?.root,
    });
    const isLastAttempt = planned.key === null || performance.now() > deadlineMs;
    if (reply.outcome === "ok" || isLastAttempt)
      return { node, askedNs, attempts, reply, mayHaveApplied };
    mayHaveApplied ||= reply.outcome === "unknown";
    node = (node + 1) % nodes.length;
    await delay(retryPauseMs);
  }
}

function toCall({ kind, by, key }: PlannedOperation, url: string): Call {
  const timeoutMs = attemptTimeoutMs;
  if (by === null) {
    const consistency = kind === "local-read" ? "local" : "linearizable";
    const path = `/counter?consistency=${consistency}`;
    return { url: `${url}${path}`, method: "GET", headers: {}, body: null, timeoutMs };
  }
  const headers = {
    "content-type": "application/json",
    ...(key === null ? {} : { "idempotency-key": key }),
  };
  const body = JSON.stringify({ by });
  return { url: `${url}/increment`, method: "POST", headers, body, timeoutMs };
}
