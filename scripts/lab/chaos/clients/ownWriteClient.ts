/**
 * A client that puts a key, and then reads the member's local state at once. A sidecar chooses a member for each
 * connection, so a read counts only if it used the connection of the put.
 */
import { once } from "node:events";
import { Agent, type IncomingMessage } from "node:http";
import { Agent as SecureAgent } from "node:https";
import { createInterface } from "node:readline";
import { setTimeout as delay } from "node:timers/promises";
import { z } from "zod";
import type { ReadAfterPut } from "../judge/ownWrites.ts";
import { openRequest } from "./call.ts";
import type { StoreClientOptions } from "./storeClients.ts";

const key = btoa("chaos/own");
const readers = [
  { reader: "watch", path: "watch", body: { create_request: { key } } },
  { reader: "serializable read", path: "kv/range", body: { key, serializable: true } },
] as const;
const timeoutMs = 3_000;
const withHeader = z.object({ header: z.object({ revision: z.coerce.number() }) });
const responseSchema = z.union([
  withHeader,
  z.object({ result: withHeader }).transform(({ result }) => result),
]);

/** @returns the reads that got a response, once the client has stopped */
export async function runOwnWriteClient(options: StoreClientOptions): Promise<ReadAfterPut[]> {
  const { nodes, random, pauseMs, signal } = options;
  const reads: ReadAfterPut[] = [];
  while (!signal.aborted) {
    const { name: node, url } = random.pick(nodes);
    const { reader, path, body } = random.pick(readers);
    const agent = new (url.startsWith("https:") ? SecureAgent : Agent)({
      keepAlive: true,
      maxSockets: 1,
    });
    try {
      const put = await fetchRevision(agent, `${url}/v3/kv/put`, { key });
      const seen = await fetchRevision(agent, `${url}/v3/${path}`, body);
      if (seen.socket === put.socket)
        reads.push({ node, reader, putRevision: put.revision, seenRevision: seen.revision });
    } catch {
      // Faults make calls fail, and a failed call promises nothing.
    }
    agent.destroy();
    await delay(pauseMs * 2 * random.float(), undefined, { signal }).catch(() => undefined);
  }
  return reads;
}

/** Reads the revision in the header of the first response. Rejects if the call fails. */
async function fetchRevision(agent: Agent, url: string, body: object) {
  const signal = AbortSignal.timeout(timeoutMs);
  const outgoing = openRequest(url, { method: "POST", agent, signal });
  outgoing.on("error", () => undefined).end(JSON.stringify(body));
  const [incoming] = (await once(outgoing, "response")) as [IncomingMessage];
  const { socket } = incoming;
  const lines = createInterface({ input: incoming }).on("error", () => undefined);
  const [line] = await once(lines, "line", { signal });
  return { socket, revision: responseSchema.parse(JSON.parse(line)).header.revision };
}
