/**
 * The fields that clients of the original Python counter read. Its times are seconds since the Unix epoch.
 *
 * `GET /members` has none, because our response is a list.
 */
import { type AddedFieldsByRoute, addedFields } from "../../framework/addedFields.ts";
import { z } from "../../framework/service.ts";

type Increment = { readonly value: number; readonly index: number };
type LogPage = {
  readonly entries: readonly {
    readonly index: number;
    readonly term: number;
    readonly time: number;
    /** Set if the entry wrote the counter and the caller may read it. */
    readonly result?: number;
  }[];
};

const instanceId = z.string().nullable().describe("dstack's id of this node's instance");
const isLeader = z.boolean().describe("whether this node is the leader");
const seconds = z.number().describe("seconds since the Unix epoch");

const status = addedFields(
  z.object({
    instance_id: instanceId,
    wallet_address: z.string().nullable(),
    is_leader: isLeader,
    counter_value: z
      .int()
      .nullable()
      .describe("this node's copy; null if the caller may not read it, or the node is starting"),
    total_active_nodes: z.int().nullable().describe("members on the contract, reachable or not"),
    required_votes: z.int().nullable().describe("the quorum"),
    current_leader: z.string().nullable().describe("the leader's wallet"),
    last_leader_heartbeat: seconds.nullable(),
  }),
  async (_status: unknown, context) => {
    const node = context.node();
    const heardAtMs = context.leaderHeardAtMs();
    const counter = (await context.query("GET /counter")) as { readonly value: number } | null;
    return {
      instance_id: node.instanceId,
      wallet_address: node.wallet,
      is_leader: node.isLeader,
      counter_value: counter?.value ?? null,
      total_active_nodes: node.members,
      required_votes: node.quorum,
      current_leader: node.leader,
      last_leader_heartbeat: heardAtMs === null ? null : heardAtMs / 1_000,
    };
  },
);

const counter = addedFields(
  z.object({ instance_id: instanceId, is_leader: isLeader }),
  (_counter: unknown, context) => {
    const node = context.node();
    return { instance_id: node.instanceId, is_leader: node.isLeader };
  },
);

const increment = addedFields(
  z.object({
    success: z.literal(true),
    new_value: z.int(),
    operation_id: z.int().describe("the increment's index in the log"),
  }),
  ({ value, index }: Increment) => ({
    success: true as const,
    new_value: value,
    operation_id: index,
  }),
);

const operation = z.object({
  timestamp: seconds,
  operation: z.literal("increment"),
  operation_id: z.int(),
  new_value: z.int(),
  leader: z.string().nullable().describe("the leader's wallet; null for an earlier term"),
});

const log = addedFields(
  z.object({
    operations: z
      .array(operation)
      .optional()
      .describe("the increments in this page; only without `from` and `limit`"),
    total_operations: z.int().optional().describe("the length of `operations`"),
  }),
  ({ entries }: LogPage, context) => {
    const node = context.node();
    const operations = entries.flatMap(({ index, term, time, result }) => {
      // Through the store's API, a client can write something to the counter's key that is not a number.
      if (result === undefined || !Number.isSafeInteger(result)) return [];
      return {
        timestamp: time / 1_000,
        operation: "increment" as const,
        operation_id: index,
        new_value: result,
        // The log does not record who led a term.
        leader: term === node.term ? node.leader : null,
      };
    });
    return { operations, total_operations: operations.length };
  },
);

const health = addedFields(
  z.object({ status: z.literal("healthy"), instance_id: instanceId, timestamp: seconds }),
  (_health: unknown, context) => ({
    status: "healthy" as const,
    instance_id: context.node().instanceId,
    timestamp: Date.now() / 1_000,
  }),
);

export const originalFields: AddedFieldsByRoute = {
  "GET /status": status,
  "GET /counter": counter,
  "POST /increment": increment,
  "GET /log": log,
  "GET /health": health,
};
