/** JSON-RPC over HTTP, to one endpoint. */
import type { IncomingMessage } from "node:http";
import querystring from "node:querystring";
import { z } from "zod";
import { getErrorMessage } from "../../errors.ts";
import { openRequest } from "../../lib/httpRequest.ts";
import { waitForResponse } from "../../lib/httpResponse.ts";
import { countJsonValues } from "../../runtime/lib/jsonValues.ts";
import { printable } from "../../runtime/lib/printable.ts";
import { ChainError, truncateMessage, unreachable } from "../errors.ts";
import { classifyRefusal, type RefusalKind, type RpcErrorDetails } from "./refusals.ts";
import { type TakeItem, takeItems } from "./streamedList.ts";

/** The endpoint responded with an error. */
export class RpcRefusal extends Error {
  override readonly name = "RpcRefusal";
  readonly code: number;
  /** The data returned by a reverted call, 0x-hex. */
  readonly revertData: string | null;
  /** The error's meaning, which decides what to do. */
  readonly kind: RefusalKind;

  constructor(
    code: number,
    message: string,
    revertData: string | null,
    { method, status }: Pick<RpcErrorDetails, "method" | "status"> = { method: "", status: 200 },
  ) {
    super(message);
    this.code = code;
    this.revertData = revertData;
    this.kind = classifyRefusal({ code, message, revertData, method, status });
  }
}

/** The endpoint was too slow, or its response is longer than this node reads. */
class LimitExceeded extends Error {}

/** Decides how to handle anything that a call of an endpoint threw. */
export function classifyError(error: unknown): RefusalKind {
  if (error instanceof ChainError)
    return error.cause === undefined ? "unable" : classifyError(error.cause);
  if (error instanceof RpcRefusal) return error.kind;
  return error instanceof LimitExceeded ? "tooLarge" : "unable";
}

export type Endpoint = {
  /**
   * A display name, made of the endpoint's position and host. Paths and credentials are left out, as they may contain
   * API keys.
   */
  readonly name: string;
  /**
   * @param takeItem for lists of any length, such as logs: called with each item, and the response is an empty list
   * @throws ChainError chain.unreachable: no response in time, or not JSON-RPC
   * @throws RpcRefusal
   */
  call(method: string, params: readonly unknown[], takeItem?: TakeItem): Promise<unknown>;
};

const responseBytesMax = 2 * 1024 * 1024;
/**
 * Maximum number of JSON values in a response, because long lists are slow to parse. The newest block lists a few
 * thousand transactions.
 */
const valuesMax = 32_768;
/** The timeout is multiplied by this factor for streamed responses. */
const streamingTimeoutFactor = 15;

const responseSchema = z.union([
  z.object({
    error: z.object({ code: z.number(), message: z.string(), data: z.unknown().optional() }),
  }),
  z.object({ result: z.unknown() }),
  // Some providers return the error without its JSON-RPC envelope.
  z
    .object({ code: z.number(), message: z.string() })
    .transform((error) => ({ error: { ...error, data: undefined } })),
]);
type RpcResponse = z.output<typeof responseSchema>;

export function createRpcEndpoint(url: string, position: number, callTimeoutMs: number): Endpoint {
  const address = new URL(url);
  const name = `rpc ${position + 1} (${address.host})`;

  const call: Endpoint["call"] = async (method, params, takeItem) => {
    const body = JSON.stringify({ jsonrpc: "2.0", id: 1, method, params });
    const timeoutMs =
      takeItem === undefined ? callTimeoutMs : streamingTimeoutFactor * callTimeoutMs;
    const signal = AbortSignal.timeout(timeoutMs);
    const response = await exchange(body, signal, isRepeatable(method, params), takeItem).catch(
      (error: Error) => {
        const reason = signal.aborted ? `no response in ${timeoutMs} ms` : getErrorMessage(error);
        const cause = signal.aborted ? new LimitExceeded(reason) : error;
        throw unreachable(`${name}, ${method}: ${reason}`, { cause });
      },
    );
    const { status } = response;
    const parsed = responseSchema.safeParse(parseJson(response.text));
    if (!parsed.success) {
      const description = describeInvalidResponse(status, withoutSecrets(response.text, address));
      const isLimitStatus = status === 429 || status === 413;
      const cause = isLimitStatus
        ? new RpcRefusal(status, "", null, { method, status })
        : undefined;
      throw unreachable(`${name}, ${method}: ${description}`, { cause });
    }
    if (!("error" in parsed.data)) return parsed.data.result;
    throw toRefusal(parsed.data, { method, status }, address);
  };

  async function exchange(
    body: string,
    signal: AbortSignal,
    mayRepeat: boolean,
    takeItem?: TakeItem,
  ): Promise<HttpResponse> {
    const headers = {
      "content-type": "application/json",
      "content-length": Buffer.byteLength(body),
    };
    const outgoing = openRequest(address, { method: "POST", headers, signal });
    outgoing.end(body);
    const response = await waitForResponse(outgoing).catch((error: NodeJS.ErrnoException) => {
      // The endpoint closed an idle connection just as it was used again. This is not a failure, so try once more.
      const idleClosed = outgoing.reusedSocket && error.code === "ECONNRESET";
      if (idleClosed && mayRepeat && !signal.aborted) return null;
      throw error;
    });
    if (response === null) return await exchange(body, signal, mayRepeat, takeItem);
    const text =
      takeItem === undefined
        ? await readText(response)
        : await takeItems(response.setEncoding("utf8") as AsyncIterable<string>, takeItem);
    return { status: response.statusCode ?? 0, text };
  }

  return { name, call };
}

/**
 * Whether a call may be sent again after its connection closed, when perhaps only the response was lost. If
 * `eth_sendTransaction` has no nonce, the endpoint would sign a second transaction.
 */
function isRepeatable(method: string, [first]: readonly unknown[]): boolean {
  return method !== "eth_sendTransaction" || Object(first).nonce !== undefined;
}

/**
 * Shorter segments of a URL are assumed to be ordinary words, such as a version or a network name, and not API keys.
 */
const secretLengthMin = 12;
const escapeAtEnd = /(?:%[\da-f]{2}|\\u[\da-f]{4}|\\[nrt])$/i;

/**
 * Redacts the URL's credentials from a text. Some endpoints repeat a rejected API key in their error message, which is
 * shown to clients.
 */
export function withoutSecrets(text: string, address: URL): string {
  const { username, password, pathname, search } = address;
  const urlSegments = [...pathname.split("/"), ...search.split(/[?&=]/)];
  const secrets = [
    ...[username, password].filter((credential) => credential !== ""),
    ...urlSegments.filter(({ length }) => length >= secretLengthMin),
  ];
  // Redact each secret both URL-encoded and decoded, because the endpoint may repeat it in either form.
  const spellings = secrets.flatMap((secret) => [secret, querystring.unescape(secret)]);
  // The longest come first, because a password may contain the user's name.
  return spellings.toSorted((a, b) => b.length - a.length).reduce(replaceSecret, text);
}

/** A short credential, such as the placeholder password `x`, stays where it is only a part of a longer word. */
function replaceSecret(text: string, secret: string): string {
  return text.replaceAll(secret, (_, at: number) => {
    // An escape, such as %3A or \n, is no part of the word that follows it.
    const before = text.slice(Math.max(0, at - 6), at).replace(escapeAtEnd, " ");
    const neighbours = before.slice(-1) + text.charAt(at + secret.length);
    return secret.length < secretLengthMin && /\w/.test(neighbours) ? secret : "…";
  });
}

/**
 * Returns the response if it matches `schema`.
 *
 * @throws ChainError chain.unreachable otherwise, as a real endpoint would not respond like that
 */
export function parseResult<Schema extends z.ZodType>(
  schema: Schema,
  response: unknown,
  method: string,
): z.infer<Schema> {
  const checked = schema.safeParse(response);
  if (checked.success) return checked.data;
  throw unreachable(`the response to ${method} cannot be read`, { cause: checked.error });
}

/** Matches hex-encoded numbers as well as bytes. */
export const hexText = z.string().regex(/^0x[0-9a-f]*$/i);
export const hexNumber = z.string().regex(/^0x[0-9a-f]+$/i);
/** Below 2^52, so that it is exact as a number: ids, heights, times, nonces, amounts of gas. */
export const hexCount = z.string().regex(/^0x0*[0-9a-f]{1,13}$/i, "expected a number below 2^52");
/** In wei per gas. No transaction with a fee of 2^256 or more can be made. */
export const hexPrice = z.string().regex(/^0x0*[0-9a-f]{1,24}$/i, "expected a price below 2^96");
export const hexWei = z.string().regex(/^0x0*[0-9a-f]{1,64}$/i, "expected a balance below 2^256");

async function readText(response: IncomingMessage): Promise<string> {
  const chunks: Buffer[] = [];
  let bytes = 0;
  for await (const chunk of response as AsyncIterable<Buffer>) {
    bytes += chunk.length;
    if (bytes > responseBytesMax)
      throw new LimitExceeded(`the response exceeds ${responseBytesMax} bytes`);
    chunks.push(chunk);
  }
  const text = Buffer.concat(chunks);
  if (countJsonValues(text) > valuesMax)
    throw new LimitExceeded(`the response has more than ${valuesMax} values`);
  return text.toString("utf8");
}

type HttpResponse = { readonly status: number; readonly text: string };

/** How many characters of an invalid response, such as a web page, are scanned for text, and how many are shown. */
const scannedCharactersMax = 4_096;
const excerptCharactersMax = 120;
/** After a wrong key or too many calls, some endpoints respond with a text instead of JSON-RPC. */
function describeInvalidResponse(status: number, text: string): string {
  const withoutTags = text.slice(0, scannedCharactersMax).replaceAll(/<[^>]*>/g, " ");
  const words = withoutTags.replaceAll(/\s+/g, " ").trim();
  const excerpt =
    words.length <= excerptCharactersMax ? words : `${words.slice(0, excerptCharactersMax)}…`;
  return `status ${status}, and the body is not JSON-RPC: ${excerpt === "" ? "nothing" : `"${printable(excerpt)}"`}`;
}

function toRefusal(
  { error: { code, message, data } }: Extract<RpcResponse, { error: unknown }>,
  callDetails: Pick<RpcErrorDetails, "method" | "status">,
  address: URL,
): RpcRefusal {
  const refusal = new RpcRefusal(code, truncateMessage(message), findRevertData(data), callDetails);
  refusal.message = printable(withoutSecrets(refusal.message, address));
  return refusal;
}

function parseJson(text: string): unknown {
  try {
    return JSON.parse(text);
  } catch {
    return undefined;
  }
}

/** Some servers put the revert data into `data`, and other servers into `data.data`. */
function findRevertData(data: unknown): string | null {
  const nested = typeof data === "object" && data !== null && "data" in data ? data.data : data;
  return typeof nested === "string" && /^0x([0-9a-f]{2})*$/i.test(nested) ? nested : null;
}
