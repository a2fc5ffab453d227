/** Sends requests to Phala Cloud's API, repeats those that are safe to repeat, and turns its errors into sentences. */
import { setTimeout as pause } from "node:timers/promises";
import { stripVTControlCharacters } from "node:util";
import { z } from "zod";
import { UsageError } from "../../lib/command.ts";
import { describeError } from "../../lib/failure.ts";
import { readJson } from "../../lib/readJson.ts";
import { toLowerHex } from "./provider.ts";

type PhalaRequest = {
  /** Completes "Phala Cloud cannot …". */
  readonly action: string;
  readonly method?: "GET" | "POST" | "PATCH";
  readonly path: string;
  readonly body?: object;
};

export type PhalaApi = {
  /** For a request that changes no CVM. It is repeated after a transient failure. @throws PhalaError */
  query<Value>(request: PhalaRequest, schema: z.ZodType<Value>, attempts?: number): Promise<Value>;
  /** For details that `deploy` can do without. @returns null if two attempts fail */
  tryQuery<Value>(request: PhalaRequest, schema: z.ZodType<Value>): Promise<Value | null>;
  /** For a request that creates or restarts a CVM. It is repeated only if it had no effect. @throws PhalaError */
  change(request: PhalaRequest): Promise<void>;
  /** Fetches a signed URL from a response, without the API key. @returns null if that fails */
  download(url: URL): Promise<string | null>;
};

type Failure = {
  /** null if there was no response. */
  readonly status: number | null;
  /** Such as ERR-03-001. */
  readonly code?: string | undefined;
  readonly commitToken?: string | undefined;
  readonly retryAfterMs?: number;
  readonly reason: string;
};

export class PhalaError extends Error {
  override readonly name = "PhalaError";
  readonly status: Failure["status"];
  readonly code: Failure["code"];
  /** With status 465, the API may hand out a token for a second request that completes the first. */
  readonly commitToken: Failure["commitToken"];

  constructor(action: string, { status, code, commitToken, reason }: Failure) {
    super(`Phala Cloud cannot ${action}: ${reason}`);
    this.status = status;
    this.code = code;
    this.commitToken = commitToken;
  }
}

/** Whether the machine is full or not accessible, or lacks the image, so that another one may work. */
export function isMachineRefusal(error: unknown): boolean {
  return error instanceof PhalaError && /^ERR-02-0(?:0[2-5]|10|12)$/.test(error.code ?? "");
}

const defaultPrefix = "https://cloud-api.phala.com/api/v1";
const apiVersion = "2026-11-11";
const requestTimeoutMs = 120_000;
const responseBytesMax = 16 * 1_024 * 1_024;
const detailLengthMax = 600;
/** The pauses between the attempts double, and add up to half a minute. */
const attemptsMax = 8;
const pauseMs = { first: 250, max: 60_000 };

/** @throws UsageError without an API key */
export function openPhalaApi(environment: NodeJS.ProcessEnv, send = fetch): PhalaApi {
  const { apiKey, prefix } = readSettings(environment);

  async function sendOnce({ method = "GET", path, body }: PhalaRequest): Promise<string | Failure> {
    try {
      const response = await send(`${prefix}${path}`, {
        method,
        headers: {
          "x-api-key": apiKey,
          "x-phala-version": apiVersion,
          "user-agent": "dstack-cluster",
          accept: "application/json",
          ...(body === undefined ? {} : { "content-type": "application/json" }),
        },
        ...(body === undefined ? {} : { body: JSON.stringify(body) }),
        // A redirect would take the API key to another host.
        redirect: "manual",
        signal: AbortSignal.timeout(requestTimeoutMs),
      });
      const text = await readBody(response);
      return response.ok ? text : readFailure(response, text.replaceAll(apiKey, "…"));
    } catch (error) {
      return { status: null, reason: describeError(error) };
    }
  }

  async function repeat(
    request: PhalaRequest,
    mayRepeat: (failure: Failure) => boolean,
    attempts: number,
  ) {
    for (let attempt = 1; ; attempt += 1) {
      const result = await sendOnce(request);
      if (typeof result === "string" || attempt === attempts || !mayRepeat(result)) return result;
      const backoffMs = pauseMs.first * 2 ** (attempt - 1);
      await pause(Math.min(Math.max(backoffMs, result.retryAfterMs ?? 0), pauseMs.max));
    }
  }

  async function query<Value>(
    request: PhalaRequest,
    schema: z.ZodType<Value>,
    attempts = attemptsMax,
  ) {
    const result = await repeat(request, isTransient, attempts);
    if (typeof result !== "string") throw new PhalaError(request.action, result);
    const parsed = readJson(result, schema);
    if (parsed.ok) return parsed.value;
    const reason = `its response to ${request.path} does not match version ${apiVersion} of its API: ${parsed.problem}`;
    throw new PhalaError(request.action, { status: 200, reason });
  }

  return {
    query,
    tryQuery: (request, schema) => query(request, schema, 2).catch(() => null),
    async change(request) {
      const result = await repeat(request, isRefusedForNow, attemptsMax);
      if (typeof result === "string") return;
      const advice =
        isTransient(result) && !isRefusedForNow(result)
          ? "; the request may still take effect, so run the same command again, which checks that first"
          : "";
      throw new PhalaError(request.action, { ...result, reason: `${result.reason}${advice}` });
    },
    async download(url) {
      if (url.protocol !== "https:" && url.origin !== new URL(prefix).origin) return null;
      const signal = AbortSignal.timeout(requestTimeoutMs);
      return await send(url.href, { method: "GET", headers: {}, redirect: "manual", signal })
        .then((response) => (response.ok ? readBody(response) : null))
        .catch(() => null);
    },
  };
}

function readSettings(environment: NodeJS.ProcessEnv) {
  const { PHALA_CLOUD_API_KEY: apiKey = "", PHALA_CLOUD_API_PREFIX: given } = environment;
  if (!/^[!-~]+$/.test(apiKey)) {
    const found =
      apiKey === "" ? "is not set" : "has a space, a line break or another unusual character";
    throw new UsageError(
      `PHALA_CLOUD_API_KEY ${found}: expected an API key from the settings of Phala Cloud; --rehearse needs none`,
    );
  }
  const prefix = (given || defaultPrefix).replace(/\/+$/, "");
  if (/^https?:\/\//.test(prefix) && URL.canParse(prefix)) return { apiKey, prefix };
  throw new UsageError(
    `PHALA_CLOUD_API_PREFIX is not an HTTP URL: expected one such as ${defaultPrefix}, or unset it`,
  );
}

/** Status 409 without a code means that another operation is under way, and ERR-12-008 that the app is not final yet. */
export function isTransient({ status, code }: Pick<Failure, "status" | "code">): boolean {
  if (status === null || status >= 500 || code === "ERR-12-008") return true;
  return status === 408 || status === 429 || (status === 409 && code === undefined);
}

/** With 465 and 468, the service does not yet see that the contract allows the file. */
function isRefusedForNow({ status, code, commitToken }: Failure): boolean {
  if (status === 409) return code === undefined;
  return status === 429 || status === 468 || (status === 465 && commitToken === undefined);
}

async function readBody({ body }: Response): Promise<string> {
  const chunks: Uint8Array[] = [];
  let bytes = 0;
  for await (const chunk of body ?? []) {
    bytes += chunk.length;
    if (bytes > responseBytesMax)
      throw new Error(`its response has more than ${responseBytesMax} bytes`);
    chunks.push(chunk);
  }
  return Buffer.concat(chunks).toString();
}

const optionalText = z.string().optional().catch(undefined);
const envelopeSchema = z.object({
  error_code: optionalText,
  message: optionalText,
  request_id: optionalText,
  details: z
    .array(z.object({ field: optionalText, value: optionalText, message: optionalText }))
    .catch([]),
});
/** Errors without a code have a `detail`: a sentence, the invalid fields, or another envelope. */
const errorSchema = envelopeSchema.extend({
  detail: z
    .union([
      z.string().transform((message) => ({ message })),
      z.array(z.object({ loc: z.array(z.unknown()), msg: z.string() })).transform((issues) => ({
        message: issues.map(({ loc, msg }) => `${loc.join(".")}: ${msg}`).join("; "),
      })),
      envelopeSchema,
    ])
    .optional()
    .catch(undefined),
});

function readFailure({ status, headers }: Response, text: string): Failure {
  const parsed = readJson(text, errorSchema);
  const error: z.infer<typeof envelopeSchema> = parsed.ok
    ? { ...parsed.value, ...parsed.value.detail }
    : { message: text, details: [] };
  const { error_code: code, details, request_id: requestId = headers.get("x-request-id") } = error;
  const notes = details.flatMap(({ field, message }) =>
    message ? [field ? `${field}: ${message}` : message] : [],
  );
  const parts = [`status ${status}`, code, error.message, ...notes].filter(Boolean);
  const retryAfter = headers.get("retry-after") ?? "";
  return {
    status,
    code,
    commitToken: details.find(({ field }) => field === "commit_token")?.value,
    retryAfterMs: Number(retryAfter) * 1_000 || Date.parse(retryAfter) - Date.now() || 0,
    reason: [
      toLine(parts.join(", ")),
      requestId ? ` (request ${toLine(requestId)})` : "",
      status === 401 ? "; check PHALA_CLOUD_API_KEY" : "",
    ].join(""),
  };
}

/** Makes the service's text fit for one line of a terminal. */
export function toLine(text: string): string {
  return stripVTControlCharacters(text.slice(0, detailLengthMax))
    .replace(/\p{Cc}+/gu, " ")
    .trimEnd();
}

/** The API writes hex with or without 0x, in either case. */
export function hexSchema(bytes: number) {
  return z
    .string()
    .regex(new RegExp(`^(0x)?[0-9a-f]{${2 * bytes}}$`, "i"), `expected ${bytes} bytes in hex`)
    .transform(toLowerHex);
}
