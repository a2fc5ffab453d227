/** Sends a node data that no host in between may see. The node first has to prove its key. */
import { request as requestTo } from "node:http";
import type { SecureContext } from "node:tls";
import { answerTo, bodyOf } from "../../node/src/runtime/calls/answerTo.ts";
import { printable } from "../../node/src/runtime/lib/printable.ts";
import { speakTo, type Whom } from "./tls.ts";

const answerBytesMax = 1_048_576;
const answerMsMax = 30_000;

/**
 * @param pin `sha256//` and the hash of the node's public key, as `verify` prints it and curl takes it; null: an
 *   authority that Node.js knows has to vouch for the node; `anybody`: accepts any node
 * @param secureContext has the certificate to sign in with
 * @returns the JSON document in the answer
 * @throws Error if it is not that node, or it refuses
 */
export async function post(
  url: URL,
  body: object,
  pin: string | null,
  secureContext?: SecureContext,
): Promise<unknown> {
  const signal = AbortSignal.timeout(answerMsMax);
  return exchange(url, body, { pin, signal, secureContext }).catch((cause: unknown) => {
    if (!signal.aborted) throw cause;
    const remedy = "expected a member that serves";
    throw new Error(`${url.origin}: no answer in ${answerMsMax} ms: ${remedy}`, { cause });
  });
}

async function exchange(url: URL, body: object, whom: Whom): Promise<unknown> {
  const { signal } = whom;
  const text = JSON.stringify(body);
  const length = Buffer.byteLength(text);
  const headers = { host: url.host, "content-type": "application/json", "content-length": length };
  const options = { method: "POST", path: url.pathname, headers, signal };
  const socket = url.protocol === "https:" ? await speakTo(url, whom) : null;
  const request =
    socket === null
      ? requestTo(url, options)
      : requestTo({ ...options, createConnection: () => socket });
  request.end(text);
  const response = await answerTo(request);
  const answer = (await bodyOf(response, answerBytesMax)).toString("utf8");
  socket?.destroy();
  if (response.statusCode === 200) return JSON.parse(answer);
  throw new Error(`${url.origin} answered ${response.statusCode}: ${printable(detailOf(answer))}`);
}

function detailOf(answer: string): string {
  try {
    // etcd's routes have `error`.
    const { detail, error } = JSON.parse(answer) as { detail?: unknown; error?: unknown };
    return String(detail ?? error);
  } catch {
    return "no JSON";
  }
}
