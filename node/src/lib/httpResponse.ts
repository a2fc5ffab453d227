/** The response to an HTTP request, or the reason why there is none. */
import type { ClientRequest, IncomingMessage } from "node:http";

/**
 * Settles for every request that ends. In Node.js, a 101 (Switching Protocols) response can end a request without a
 * response, error or timeout event, so code that waits only for those events may wait forever.
 */
export function waitForResponse(request: ClientRequest): Promise<IncomingMessage> {
  return new Promise((resolve, reject) => {
    request.once("response", resolve);
    request.on("error", reject);
    // This is always the last event. If the promise has settled, it has no effect.
    request.once("close", () => reject(new Error("the request ended without an HTTP response")));
  });
}

/** @throws Error when the body is larger than `bytesMax`, or the connection ends too early */
export async function readResponseBody(
  response: IncomingMessage,
  bytesMax: number,
): Promise<Buffer> {
  const chunks: Buffer[] = [];
  let bytes = 0;
  for await (const chunk of response as AsyncIterable<Buffer>) {
    bytes += chunk.length;
    if (bytes > bytesMax) throw new Error(`more than ${bytesMax} bytes`);
    chunks.push(chunk);
  }
  return Buffer.concat(chunks);
}
