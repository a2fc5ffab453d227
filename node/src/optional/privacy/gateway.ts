/**
 * Decrypts a request, handles it at this node, and encrypts the response. The gateway sees the request, but not the
 * client that sent it.
 */
import type { At } from "../../framework/service.ts";
import {
  type BinaryRequest,
  type BinaryResponse,
  headBytesMax,
  isHeadWithin,
  padMessage,
  readRequest,
  writeResponse,
} from "../../sealed/binaryHttp.ts";
import type { OpenedRequest } from "../../sealed/encapsulation.ts";
import { concatBytes } from "../../sealed/hpke.ts";
import type { KeyRing } from "../../sealed/keyRing.ts";

const responseBytesMax = 4 * 1_048_576;
/** Bounds the memory for requests in flight. */
const inFlightMax = 64;

/** The relay gets this instead of an encrypted response. It reveals nothing about the request. */
export type DeclineReason = "unknown" | "repeated" | "busy";

export type Gateway = {
  handle(
    sealed: Uint8Array,
    context: Pick<At<never>, "endpoint" | "serve">,
  ): Promise<Uint8Array | DeclineReason>;
  /** Whether a request arrived encrypted. */
  isSealed(request: Request): boolean;
  /** The number of requests that were decrypted since this process started. */
  handledCount(): number;
};

export function createGateway(ring: Pick<KeyRing<OpenedRequest>, "open">): Gateway {
  const decryptedRequests = new WeakSet<Request>();
  let [inFlight, handledCount] = [0, 0];

  async function serve(
    request: Request,
    { serve }: Pick<At<never>, "serve">,
  ): Promise<BinaryResponse> {
    decryptedRequests.add(request);
    const response = await serve(request);
    const isStream = response.headers.get("content-type")?.startsWith("text/event-stream");
    const body = isStream === true ? null : await readBody(response);
    if (body !== null) return { status: response.status, fields: [...response.headers], body };
    await response.body?.cancel();
    const detail = `expected a response that is not a stream, of at most ${responseBytesMax} bytes`;
    return problem(400, "privacy.answerTooLong", detail);
  }

  return {
    isSealed: (request) => decryptedRequests.has(request),
    handledCount: () => handledCount,
    async handle(sealed, context) {
      if (inFlight >= inFlightMax) return "busy";
      inFlight += 1;
      try {
        const opened = await ring.open(sealed);
        if (typeof opened === "string") return opened;
        handledCount += 1;
        const request = decodeRequest(opened.request, context.endpoint);
        const response = request instanceof Request ? await serve(request, context) : request;
        return await opened.sealResponse(padMessage(writeResponse(response), responseBytesMax));
      } finally {
        inFlight -= 1;
      }
    },
  };
}

/** @returns an error response if the bytes are not a valid request to this node */
function decodeRequest(bytes: Uint8Array, endpoint: string): Request | BinaryResponse {
  try {
    if (!isHeadWithin(bytes, headBytesMax)) {
      const detail = `the request's first line and headers: expected at most ${headBytesMax} bytes`;
      return problem(431, "request.headersTooLarge", detail);
    }
    const request = readRequest(bytes);
    const ownUrl = new URL(endpoint);
    const host = findHost(request);
    if (host !== "" && URL.parse(`${ownUrl.protocol}//${host}`)?.host !== ownUrl.host) {
      return problem(421, "privacy.elsewhere", `this member serves only ${ownUrl.host}`);
    }
    if (!request.path.startsWith("/")) throw new Error(`expected a path, got "${request.path}"`);
    const { method, body } = request;
    const headers = new Headers(request.fields.map(([name, value]) => [name, value]));
    // Routes rely on this header, so overwrite the client's value, which no HTTP parser has checked.
    headers.set("content-length", String(body.length));
    const content = body.length === 0 ? {} : { body };
    return new Request(`${ownUrl.origin}${request.path}`, { method, headers, ...content });
  } catch (error) {
    return problem(400, "privacy.malformed", error instanceof Error ? error.message : "");
  }
}

const findHost = ({ authority, fields }: BinaryRequest): string =>
  authority || (fields.find(([name]) => name.toLowerCase() === "host")?.[1] ?? "");

/** @returns null if it is too long */
async function readBody({ body }: Response): Promise<BinaryResponse["body"] | null> {
  const pieces: Uint8Array[] = [];
  let bytes = 0;
  for await (const piece of body ?? []) {
    bytes += piece.length;
    if (bytes > responseBytesMax) return null;
    pieces.push(piece);
  }
  return concatBytes(...pieces);
}

function problem(status: number, code: string, detail: string): BinaryResponse {
  const type = `urn:dstack-cluster:problem:${code}`;
  const text = JSON.stringify({ type, title: code, status, code, detail, outcome: "definite" });
  const body = new Uint8Array(Buffer.from(text));
  return { status, fields: [["content-type", "application/problem+json"]], body };
}
