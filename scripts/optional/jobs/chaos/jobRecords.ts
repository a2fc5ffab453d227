/** Reads the cluster's records of jobs and workers, all at the same revision. */

import type { z } from "../../../../node/src/framework/service.ts";
import { historyEntry, job } from "../../../../node/src/optional/jobs/schema.ts";
import { totals } from "../../../../node/src/optional/jobs/totals.ts";
import { change, worker } from "../../../../node/src/optional/market/workers.ts";
import { block } from "../../../../node/src/services/events/tables.ts";
import * as schema from "../../../../node/src/stateMachine/etcd/schema.ts";
import { keyAfter, prefixInterval, toBytes } from "../../../../node/src/store/bytes.ts";
import { callEtcd } from "../../../lab/chaos/clients/etcd.ts";
import { type NodeUnderTest, type Unobserved, unseen } from "../../../lab/clusterUnderTest.ts";
import type { JobRecords } from "./jobHistory.ts";

const pageLength = 1_000;
const rangeMethod = {
  path: "kv/range",
  request: schema.rangeRequest,
  response: schema.rangeResponse,
};

/** Reads from the first node that responds. If none does, returns the reasons. */
export async function readJobRecords(
  nodes: readonly NodeUnderTest[],
): Promise<JobRecords | Unobserved> {
  const reasons: string[] = [];
  for (const node of nodes) {
    const records = await readFromNode(node).catch((error: unknown) => {
      if (error instanceof ReadError) return unseen(error);
      throw error;
    });
    if (!("unseen" in records)) return records;
    reasons.push(`${node.name}: ${records.unseen}`);
  }
  return { unseen: reasons.join("; ") };
}

class ReadError extends Error {}

async function readFromNode(node: NodeUnderTest): Promise<JobRecords> {
  let revision = 0;
  /** Reads the rows below `prefix`, indexed by the rest of their keys. */
  async function readRows<Row>(
    prefix: string,
    row: z.ZodType<Row>,
  ): Promise<ReadonlyMap<string, Row>> {
    const rows = new Map<string, Row>();
    const { from, to } = prefixInterval(toBytes(`dstack-cluster/${prefix}`));
    for (let key = from; ;) {
      const request = { key, range_end: to ?? toBytes("\0"), limit: pageLength, revision };
      const reply = await callEtcd(node, rangeMethod, request);
      if (reply.outcome !== "ok") throw new ReadError(reply.error);
      const { kvs, more, header } = reply.response;
      revision ||= header?.revision ?? 0;
      for (const { key: rowKey, value } of kvs) {
        rows.set(rowKey.slice(from.length), row.parse(JSON.parse(value)));
      }
      const last = kvs.at(-1);
      if (!more || last === undefined) return rows;
      key = keyAfter(last.key);
    }
  }
  const [time] = (await readRows("events/time", block)).values();
  const [sums] = (await readRows("jobs/totals", totals)).values();
  return {
    chainNow: time?.timestamp ?? 0,
    nowMs: Date.now(),
    totals: sums ?? null,
    jobs: await readRows("jobs/jobs/", job),
    history: await readRows("jobs/history/", historyEntry),
    workers: await readRows("workers/workers/", worker),
    changes: await readRows("workers/reputation/", change),
  };
}
