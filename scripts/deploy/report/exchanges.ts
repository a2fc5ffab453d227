/** Records a provider's requests and replies, within bounds, and without what belongs to the account or to other apps. */
import { isDeepStrictEqual } from "node:util";
import { describeError } from "../../lib/failure.ts";
import type { Exchange } from "./format.ts";
import { redacted, type Secrets } from "./secrets.ts";

type Recording = {
  readonly exchanges: Exchange[];
  /** The requests that have no response yet. */
  readonly unanswered: Set<Exchange>;
  readonly secrets: Secrets;
  readonly plan: { readonly contract: string | null } | null;
};

const replyBytesMax = 16 * 1_024 * 1_024;
const keptLengthMax = { reply: 512 * 1_024, all: 2 * 1_024 * 1_024 };
const repliesPerRequestMax = 12;
/** These list all CVMs of an account or a host. */
const listPaths = /\/(?:cvms\/paginated|prpc\/Status)\b/;

/** The caller gets what `send` would have given it. */
export function recordFetch(recording: Recording, send: typeof fetch): typeof fetch {
  const { exchanges, unanswered, secrets } = recording;
  return async (url, init = {}) => {
    const exchange = describeRequest(secrets, new URL(String(url)), init);
    unanswered.add(exchange);
    try {
      const response = await send(url, init);
      const { status, headers } = response;
      const text = await readReply(response);
      exchange.status = status;
      exchange.requestId = headers.get("x-request-id");
      exchange.reply = describeReply(recording, exchange.path, response.ok, text);
      return new Response(text === "" ? null : text, { status, headers });
    } catch (error) {
      exchange.reply = describeError(error);
      throw error;
    } finally {
      unanswered.delete(exchange);
      addExchange(exchanges, exchange);
    }
  };
}

function describeRequest(
  secrets: Secrets,
  url: URL,
  { method = "GET", ...init }: RequestInit,
): Exchange {
  const headers: Readonly<Record<string, string>> = Object(init.headers);
  secrets.addVariables(headers);
  // Any other parameter may be a signature.
  const query = new URLSearchParams(
    [...url.searchParams].filter(([name]) => /^(?:page|page_size|id)$/.test(name)),
  );
  const path = url.pathname.replace(/(?<=\/workspaces\/)[^/]+/, redacted);
  const now = new Date().toISOString();
  return {
    method,
    origin: url.origin,
    path: query.size === 0 ? path : `${path}?${query}`,
    apiVersion: headers["x-phala-version"],
    body: typeof init.body === "string" ? secrets.removeFields(parseIfJson(init.body)) : undefined,
    status: null,
    reply: "no response yet",
    requestId: null,
    count: 1,
    firstAt: now,
    lastAt: now,
  };
}

async function readReply({ body }: Response): Promise<string> {
  const chunks: Uint8Array[] = [];
  let bytes = 0;
  for await (const chunk of body ?? []) {
    bytes += chunk.length;
    if (bytes > replyBytesMax) throw new Error(`its response has more than ${replyBytesMax} bytes`);
    chunks.push(chunk);
  }
  return Buffer.concat(chunks).toString();
}

function describeReply(
  { secrets, plan }: Recording,
  path: string,
  isOk: boolean,
  text: string,
): unknown {
  let reply = parseIfJson(text, (name, value) => (name === "workspace" ? blank(value) : value));
  if (isOk && listPaths.test(path)) reply = withoutOtherApps(reply, plan?.contract ?? null);
  if (isOk && /\/(?:auth|workspaces)\//.test(path)) reply = withoutAccount(reply);
  return limitLength(secrets.removeFields(reply), keptLengthMax.reply);
}

/** It does not rely on the names of fields, because a report matters most when those have changed. */
function withoutOtherApps(value: unknown, contract: string | null): unknown {
  if (typeof value !== "object" || value === null) return blank(value);
  const isContract = (field: unknown) =>
    typeof field === "string" && `0x${field.toLowerCase().replace(/^0x/, "")}` === contract;
  if (Array.isArray(value))
    return value.map((item) => (Object.values(Object(item)).some(isContract) ? item : blank(item)));
  return mapFields(value, (_, inner) => withoutOtherApps(inner, contract));
}

/** Keeps the limits, and whether there is any credit. */
function withoutAccount(value: unknown): unknown {
  if (typeof value !== "object" || value === null || Array.isArray(value)) return blank(value);
  return mapFields(value, (name, inner) => {
    if (name === "billing_status") return inner;
    return /balance|amount/.test(name) ? Math.sign(Number(inner)) : withoutAccount(inner);
  });
}

/** Keeps the names of an object's fields, which show whether the API has changed. */
function blank(value: unknown): unknown {
  if (typeof value === "string") return redacted;
  if (typeof value !== "object" || value === null) return value;
  if (Array.isArray(value)) return [];
  return mapFields(value, (name, inner) => {
    if (typeof inner === "object") return null;
    return name === "billing_status" ? inner : typeof inner === "number" ? 0 : blank(inner);
  });
}

function mapFields(value: object, change: (name: string, inner: unknown) => unknown): object {
  return Object.fromEntries(
    Object.entries(value).map(([name, inner]) => [name, change(name, inner)]),
  );
}

export function parseIfJson(
  text: string,
  revive?: (name: string, value: unknown) => unknown,
): unknown {
  try {
    return JSON.parse(text, revive);
  } catch {
    return text;
  }
}

/** A value that is too long becomes the beginning of its text, without a last word that might be part of a secret. */
export function limitLength(value: unknown, lengthMax: number): unknown {
  const text = typeof value === "string" ? value : JSON.stringify(value ?? null);
  if (text.length <= lengthMax) return value;
  const end = Math.max(0, text.lastIndexOf(" ", lengthMax), text.lastIndexOf('"', lengthMax));
  return `${text.slice(0, end)}… (${text.length} characters)`;
}

/** Counts a repetition. If there are too many different replies, the first and the last ones stay. */
function addExchange(exchanges: Exchange[], added: Exchange): void {
  const identify = ({ method, origin, path, body }: Exchange) => [method, origin, path, body];
  const same = exchanges.filter((other) => isDeepStrictEqual(identify(other), identify(added)));
  const last = same.at(-1);
  if (last?.status === added.status && isDeepStrictEqual(last.reply, added.reply)) {
    Object.assign(last, {
      count: last.count + 1,
      lastAt: added.lastAt,
      requestId: added.requestId,
    });
    return;
  }
  const middle = same.length >= repliesPerRequestMax ? same[repliesPerRequestMax / 2] : undefined;
  if (middle !== undefined) exchanges.splice(exchanges.indexOf(middle), 1);
  exchanges.push(added);
  while (JSON.stringify(exchanges).length > keptLengthMax.all)
    exchanges.splice(Math.floor((exchanges.length - 1) / 2), 1);
}
