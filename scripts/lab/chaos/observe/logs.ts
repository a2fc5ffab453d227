/**
 * Reads every node's log as it grows, because nodes keep only its tail. Finds the indexes at which two nodes return
 * different entries, or one node returns a different entry than before.
 */
import { z } from "zod";
import { counterKey } from "../../../../node/src/stateMachine/counterKey.ts";
import type { NodeUnderTest, Unobserved } from "../../clusterUnderTest.ts";
import { call } from "../clients/call.ts";

export type LogEntry = {
  readonly index: number;
  readonly term: number;
  readonly kind: string;
  readonly hash: string;
  /** The value to which the entry sets the counter, or null if the entry does not change the counter. */
  readonly count: number | null;
};

export type LogConflict = {
  readonly index: number;
  readonly nodes: readonly [number, number];
  readonly what: string;
};

/** A node, by its position, whose log was not read to its end. */
export type UnreadLog = { readonly node: number } & Unobserved;

export type Logs = {
  /** The entries in ascending order of index. Gaps are entries that could not be read from any node in time. */
  entries(): readonly LogEntry[];
  readonly conflicts: readonly LogConflict[];
  /**
   * Reads the log of each node to its end.
   * @param fromStart whether to reread each log from index 1
   * @returns the nodes whose log could not be read
   */
  readAll(fromStart: boolean): Promise<readonly UnreadLog[]>;
  /** The highest committed index that was read from each node. */
  heads(): ReadonlyMap<number, number>;
};

const pageLength = 1_000;
const timeoutMs = 2_000;
const pageSchema = z.object({
  entries: z.array(
    z.object({
      index: z.number(),
      term: z.number(),
      kind: z.string(),
      hash: z.string(),
      content: z.unknown(),
    }),
  ),
  firstIndex: z.number(),
  lastIndex: z.number(),
});
const contentSchema = z.object({
  writes: z.array(z.object({ put: z.string().optional(), value: z.string().optional() })),
});
type Page = z.infer<typeof pageSchema>;

export function createLogs(nodes: readonly NodeUnderTest[]): Logs {
  const entriesByIndex = new Map<number, { readonly entry: LogEntry; readonly from: number }>();
  const conflicts: LogConflict[] = [];
  const heads = new Map<number, number>();

  function record(node: number, entry: LogEntry): void {
    const before = entriesByIndex.get(entry.index);
    if (before === undefined) {
      entriesByIndex.set(entry.index, { entry, from: node });
      return;
    }
    if (before.entry.hash === entry.hash) return;
    const what = `hash ${before.entry.hash} and ${entry.hash}`;
    conflicts.push({ index: entry.index, nodes: [before.from, node], what });
  }

  async function readNodeLog(
    node: number,
    target: NodeUnderTest,
    from: number,
  ): Promise<readonly UnreadLog[]> {
    for (let next = from; ;) {
      const page = await fetchPage(target, next);
      if ("unseen" in page) return [{ node, ...page }];
      for (const each of page.entries) record(node, toLogEntry(each));
      const last = page.entries.at(-1)?.index ?? 0;
      heads.set(node, Math.max(last, heads.get(node) ?? 0));
      next = last + 1;
      if (last === 0 || last >= page.lastIndex) return [];
    }
  }

  return {
    entries: () =>
      [...entriesByIndex.values()].map(({ entry }) => entry).sort((a, b) => a.index - b.index),
    conflicts,
    heads: () => heads,
    async readAll(fromStart) {
      const from = (node: number) => (fromStart ? 1 : (heads.get(node) ?? 0) + 1);
      const unread = nodes.map((target, node) => readNodeLog(node, target, from(node)));
      return (await Promise.all(unread)).flat();
    },
  };
}

async function fetchPage({ url, root }: NodeUnderTest, from: number): Promise<Page | Unobserved> {
  const path = `/log?from=${from}&limit=${pageLength}`;
  const options = { method: "GET", headers: {}, body: null, timeoutMs, root } as const;
  const reply = await call({ url: `${url}${path}`, ...options });
  if (reply.outcome !== "ok") return { unseen: reply.error };
  return (
    pageSchema.safeParse(reply.body).data ?? { unseen: "its response is not a page of the log" }
  );
}

function toLogEntry({ index, term, kind, hash, content }: Page["entries"][number]): LogEntry {
  const writes = contentSchema.safeParse(content).data?.writes ?? [];
  const value = writes.find(({ put }) => put === counterKey)?.value;
  return { index, term, kind, hash, count: value === undefined ? null : Number(value) };
}
