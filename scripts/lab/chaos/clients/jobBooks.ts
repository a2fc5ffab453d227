/** The cluster's records of jobs and workers, all as of one revision. */

import type { z } from "../../../../node/src/framework/service.ts";
import { block } from "../../../../node/src/services/events/tables.ts";
import { happening, job } from "../../../../node/src/services/jobs/schema.ts";
import { totals } from "../../../../node/src/services/jobs/totals.ts";
import { change, worker } from "../../../../node/src/services/workers/schema.ts";
import * as schema from "../../../../node/src/stateMachine/etcd/schema.ts";
import { after, bytesOf, startingWith } from "../../../../node/src/store/bytes.ts";
import { type SubjectNode, type Unseen, unseen } from "../../subject.ts";
import type { JobBooks } from "../judge/jobHistory.ts";
import { ask } from "./etcd.ts";

const pageLength = 1_000;
const kv = {
  path: "kv/range",
  request: schema.rangeRequest,
  response: schema.rangeResponse,
};

/** Reads from the first node that answers. If none does, gives the reasons. */
export async function readJobBooks(nodes: readonly SubjectNode[]): Promise<JobBooks | Unseen> {
  const reasons: string[] = [];
  for (const { name, url } of nodes) {
    const books = await readAt(url).catch((error: unknown) => {
      if (error instanceof NoAnswer) return unseen(error);
      throw error;
    });
    if (!("unseen" in books)) return books;
    reasons.push(`${name}: ${books.unseen}`);
  }
  return { unseen: reasons.join("; ") };
}

class NoAnswer extends Error {}

async function readAt(url: string): Promise<JobBooks> {
  let revision = 0;
  /** Reads the rows below `place`, by the rest of their keys. */
  async function rows<Row>(place: string, row: z.ZodType<Row>): Promise<ReadonlyMap<string, Row>> {
    const found = new Map<string, Row>();
    const { from, to } = startingWith(bytesOf(`dstack-cluster/${place}`));
    for (let key = from; ; ) {
      const request = { key, range_end: to ?? bytesOf("\0"), limit: pageLength, revision };
      const reply = await ask(url, kv, request);
      if (reply.outcome !== "ok") throw new NoAnswer(reply.error);
      const { kvs, more, header } = reply.answer;
      revision ||= header?.revision ?? 0;
      for (const { key: at, value } of kvs) {
        found.set(at.slice(from.length), row.parse(JSON.parse(value)));
      }
      const last = kvs.at(-1);
      if (!more || last === undefined) return found;
      key = after(last.key);
    }
  }
  const [time] = (await rows("events/time", block)).values();
  const [sums] = (await rows("jobs/totals", totals)).values();
  return {
    chainNow: time?.timestamp ?? 0,
    nowMs: Date.now(),
    totals: sums ?? null,
    jobs: await rows("jobs/jobs/", job),
    history: await rows("jobs/history/", happening),
    workers: await rows("workers/workers/", worker),
    changes: await rows("workers/reputation/", change),
  };
}
