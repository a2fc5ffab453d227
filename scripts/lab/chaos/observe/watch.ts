/** Polls the nodes' status during a run, to track their roles and the leader. */

import { setTimeout as delay } from "node:timers/promises";
import { z } from "zod";
import type { NodeUnderTest } from "../../clusterUnderTest.ts";
import { call } from "../clients/call.ts";

export type Sample = {
  readonly atNs: number;
  readonly node: number;
  /** `null`: the node did not respond. */
  readonly role: string | null;
  readonly term: number;
  readonly commitIndex: number;
};

export type Watch = {
  /** Only the samples in which something changed. */
  readonly samples: readonly Sample[];
  /**
   * The position of the node that reports itself as leader with the highest term, or `null` if there is no leader now.
   */
  leader(): number | null;
  /** Position of the last known leader; 0 if there was none. */
  lastLeader(): number;
  latest(node: number): Sample | null;
  stop(): Promise<void>;
};

const pollIntervalMs = 100;
const timeoutMs = 400;
const statusSchema = z.object({
  role: z.string(),
  term: z.number().nullable(),
  commitIndex: z.number().nullable(),
});

export function watchNodes(nodes: readonly NodeUnderTest[], nowNs: () => number): Watch {
  const samples: Sample[] = [];
  const latest = new Map<number, Sample>();
  const abort = new AbortController();

  async function pollStatus(node: number, url: string): Promise<void> {
    const headers = {};
    const reply = await call({
      url: `${url}/status`,
      method: "GET",
      headers,
      body: null,
      timeoutMs,
    });
    const status = reply.outcome === "ok" ? statusSchema.safeParse(reply.body).data : undefined;
    const role = status?.role ?? null;
    const term = status?.term ?? 0;
    const sample = { atNs: nowNs(), node, role, term, commitIndex: status?.commitIndex ?? 0 };
    const before = latest.get(node);
    if (before?.role !== role || before.term !== term) samples.push(sample);
    latest.set(node, sample);
  }

  async function keepPolling(node: number, url: string): Promise<void> {
    while (!abort.signal.aborted) {
      await pollStatus(node, url);
      await delay(pollIntervalMs, undefined, { signal: abort.signal }).catch(() => undefined);
    }
  }

  const watching = nodes.map(({ url }, node) => keepPolling(node, url));
  return {
    samples,
    leader() {
      const leading = [...latest.values()].filter(({ role }) => role === "leader");
      return leading.sort((a, b) => b.term - a.term)[0]?.node ?? null;
    },
    lastLeader: () => samples.findLast(({ role }) => role === "leader")?.node ?? 0,
    latest: (node) => latest.get(node) ?? null,
    async stop() {
      abort.abort();
      await Promise.all(watching);
    },
  };
}
