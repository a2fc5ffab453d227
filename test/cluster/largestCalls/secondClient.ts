/**
 * A process that puts a key at a node every 50 ms, and reports the result of each put to its parent. It retries
 * refused puts, like clients do.
 *
 * Argument: the node's URL. The parent ends the process.
 */
import { Agent, request } from "node:http";
import { setTimeout as delay } from "node:timers/promises";

/** All times are in milliseconds of the wall clock. */
export type PutReport = {
  readonly beganMs: number;
  readonly tookMs: number;
  readonly refusals: number;
  /** Why the client gave up; null if the put succeeded. */
  readonly refusal: string | null;
};

const everyMs = 50;
const retryMs = 50;
const patienceMs = 15_000;
const keyCount = 100;
const [, , url = ""] = process.argv;
const agent = new Agent({ keepAlive: true });
let puts = 0;

process.on("disconnect", () => process.exit(0));
setInterval(() => {
  puts += 1;
  const key = Buffer.from(`second client/${puts % keyCount}`).toString("base64");
  void report(JSON.stringify({ key, value: key }));
}, everyMs);

async function report(body: string): Promise<void> {
  const beganMs = Date.now();
  for (let refusals = 0; ; refusals += 1) {
    const refusal = await put(body);
    const tookMs = Date.now() - beganMs;
    if (refusal === null || tookMs > patienceMs) {
      const put: PutReport = { beganMs, tookMs, refusals, refusal };
      // With this callback, it is no error if the parent has gone.
      process.send?.(put, undefined, undefined, () => undefined);
      return;
    }
    await delay(retryMs);
  }
}

/** @returns why the put failed; null if it succeeded */
function put(body: string): Promise<string | null> {
  return new Promise((resolve) => {
    const target = `${url}/v3/kv/put`;
    const outgoing = request(target, { method: "POST", agent, timeout: patienceMs });
    outgoing.on("timeout", () => outgoing.destroy(new Error(`no answer in ${patienceMs} ms`)));
    outgoing.on("error", ({ message }) => resolve(message));
    outgoing.on("response", (response) => {
      response.on("error", ({ message }) => resolve(message));
      response.on("end", () =>
        resolve(response.statusCode === 200 ? null : `${response.statusCode}`),
      );
      response.resume();
    });
    outgoing.end(body);
  });
}
