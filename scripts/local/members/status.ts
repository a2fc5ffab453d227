/** Reads over HTTP the status that nodes report for themselves and each other. Membership changes use it. */
import { z } from "zod";
import { get } from "../../clusterAccess/request.ts";

const defaultTimeoutMs = 1_000;

const statusSchema = z.object({
  /** `slot` is the node's slot on the contract, or `null` if it is not a member. */
  node: z.object({ slot: z.number().nullable() }),
  role: z.enum(["leader", "follower", "recovering", "pending", "unregistered"]),
  /** Like all numbers here, `null` while the node does not know it yet. */
  term: z.number().nullable(),
  mandate: z.number().nullable(),
  /** The current leader, or `null` if there is none. */
  leader: z
    .object({
      endpoint: z.string(),
      mandate: z.number(),
      /** `false` while the contract does not name this leader yet. */
      recorded: z.boolean(),
    })
    .nullable(),
  commitIndex: z.number().nullable(),
  suspended: z.array(z.object({ endpoint: z.string() })).optional(),
  missingValues: z.number().optional(),
  waitingFor: z.string().optional(),
  /** The dependencies that the node cannot use, such as "chain". */
  away: z.array(z.object({ part: z.string() })).optional(),
});
const logSchema = z.object({
  entries: z.array(z.object({ term: z.number(), kind: z.string() })),
});
const rowsSchema = z.array(z.object({ wallet: z.string(), lagEntries: z.number().nullable() }));

export type NodeStatus = Readonly<z.infer<typeof statusSchema>>;

/** @returns `null` if the node does not answer */
export async function fetchStatus(url: string, timeoutMs?: number): Promise<NodeStatus | null> {
  return statusSchema.safeParse(await fetchJson(`${url}/status`, timeoutMs)).data ?? null;
}

/**
 * How many entries a member or a pending node lags behind, according to the node at `url`.
 *
 * @param wallet the lagging node's wallet address, in lower case
 * @returns `null` if the node at `url` does not know
 */
export async function fetchLag(url: string, wallet: string): Promise<number | null> {
  const rows = rowsSchema.safeParse(await fetchJson(`${url}/members`)).data ?? [];
  return rows.find((row) => row.wallet.toLowerCase() === wallet)?.lagEntries ?? null;
}

/**
 * Whether the node at `url` holds a committed entry that was appended by an active leader of `mandate` or of a later
 * mandate. Only then does the node's log alone show, after a restart, that this mandate's roster has replaced the
 * earlier rosters.
 */
export async function hasCommittedInMandate(url: string, mandate: number): Promise<boolean> {
  const status = await fetchStatus(url);
  if (status === null || status.leader === null || status.leader.mandate < mandate) return false;
  const page = await fetchJson(`${url}/log?from=${Math.max(1, status.commitIndex ?? 1)}&limit=1`);
  const entry = logSchema.safeParse(page).data?.entries[0];
  return entry !== undefined && entry.term === status.term && entry.kind !== "term-start";
}

/** Whether the node reports itself as a leader or a follower. */
export function isLive(status: NodeStatus | null): status is NodeStatus {
  return status?.role === "leader" || status?.role === "follower";
}

export function lacksChain(status: NodeStatus | null): boolean {
  return status?.away?.some(({ part }) => part === "chain") ?? false;
}

async function fetchJson(url: string, timeoutMs = defaultTimeoutMs): Promise<unknown> {
  try {
    return JSON.parse((await get(url, timeoutMs)).text);
  } catch {
    return null;
  }
}
