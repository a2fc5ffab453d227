/** A client that puts a new key ten times a second, and remembers which were acknowledged. */
import { randomUUID } from "node:crypto";
import { z } from "zod";
import { pollUntil } from "../../../lib/wait.ts";
import { toHttpRequest } from "../gateway.ts";
import { fetchJson, send } from "../subject.ts";

export type Writer = {
  /** @returns the milliseconds until a write that is sent from now on is acknowledged; null after `timeoutMs` */
  timeNextWrite(timeoutMs: number): Promise<number | null>;
  /**
   * @returns how many writes have been acknowledged
   * @throws Error if the store lacks one of them, or cannot be read
   */
  checkAcknowledged(): Promise<number>;
  stop(): void;
};

type Acknowledgement = { readonly key: string; readonly sentMs: number; readonly atMs: number };

const writeIntervalMs = 100;
const responseTimeoutMs = 5_000;
const readTimeoutMs = 60_000;
const rangeSchema = z.object({ kvs: z.array(z.object({ key: z.string() })).default([]) });

/** @param urls each call goes to the next of these */
export function startWriter(urls: readonly string[], keyPrefix = ""): Writer {
  const prefix = keyPrefix + randomUUID();
  const acknowledgements: Acknowledgement[] = [];
  let callCount = 0;
  const toRequest = (path: string, body: object) =>
    toHttpRequest(urls[callCount++ % urls.length] ?? "", path, body);

  async function write(): Promise<void> {
    const [key, sentMs] = [btoa(`${prefix}/${callCount}`), performance.now()];
    if (await send(toRequest("kv/put", { key }), AbortSignal.timeout(responseTimeoutMs)))
      acknowledgements.push({ key, sentMs, atMs: performance.now() });
  }

  async function readKeys(): Promise<ReadonlySet<string>> {
    const range = { key: btoa(`${prefix}/`), range_end: btoa(`${prefix}0`), keys_only: true };
    let response: unknown = null;
    const isRead = await pollUntil(async () => {
      const signal = AbortSignal.timeout(responseTimeoutMs);
      response = await fetchJson(toRequest("kv/range", range), signal);
      return response !== null;
    }, readTimeoutMs);
    if (!isRead) throw new Error(`${urls.join(", ")} served no read in ${readTimeoutMs} ms`);
    return new Set(rangeSchema.parse(response).kvs.map(({ key }) => key));
  }

  const timer = setInterval(write, writeIntervalMs).unref();
  return {
    async timeNextWrite(timeoutMs) {
      const startMs = performance.now();
      const findFirst = () => acknowledgements.find(({ sentMs }) => sentMs >= startMs);
      await pollUntil(() => findFirst() !== undefined, timeoutMs);
      const first = findFirst();
      return first === undefined ? null : first.atMs - startMs;
    },
    async checkAcknowledged() {
      const expected = acknowledgements.map(({ key }) => key);
      const stored = await readKeys();
      const lost = expected.filter((key) => !stored.has(key));
      if (lost.length === 0) return expected.length;
      throw new Error(`${lost.length} of ${expected.length} acknowledged writes are lost`);
    },
    stop: () => clearInterval(timer),
  };
}
