/** Reads a node's responses, with limits on their size and time. None of them is trusted. */
import { z } from "zod";
import { unrecordedMax } from "../../node/src/consensus/state/elections.ts";
import { sharedNoncesMax } from "../../node/src/lib/sharedNonce.ts";
import { collateralSchema } from "../../node/src/tee/collateral/collateral.ts";
import { get, type TextResponse, type TlsPeer } from "../clusterAccess/request.ts";
import { describeError } from "../lib/failure.ts";

/** A response of the expected shape, or why there is none. */
export type Fetched<Value> =
  | { readonly kind: "answer"; readonly value: Value }
  | { readonly kind: "none"; readonly reason: string; readonly status?: number };

const hexPattern = (bytes: number, prefix = "") => new RegExp(`^${prefix}[0-9a-f]{${bytes * 2}}$`);
const address = z.string().regex(hexPattern(20, "0x"), "expected an address in lower case");
const digest = z.string().regex(hexPattern(32), "expected 32 bytes of hex");
const count = z.number().int().nonnegative();

const checkpoint = z.object({
  beginning: digest,
  index: count,
  logRoot: digest,
  stateHash: digest,
});

/** The fields that `GET /attestation` adds to a boot proof, which is read elsewhere. */
export const attestationSchema = z.looseObject({
  wallet: address,
  /** null if the node has no collateral, because it has never had to verify a quote. */
  collateral: collateralSchema.nullish(),
  grace: z.object({ chainMs: count, collateralMs: count }),
  /** The nonces of all requests that share this quote. */
  nonces: z.array(z.string()).max(sharedNoncesMax).optional(),
  /** The latest few checkpoints that the member signed itself. */
  checkpoints: z
    .array(z.object({ checkpoint, signature: z.string() }))
    .max(256)
    .optional(),
});

const election = z.object({
  mandate: count,
  leader: address,
  successor: address,
  deadline: count,
  signatures: z.array(z.object({ member: address, signature: z.string() })).max(256),
});

export const statusSchema = z.object({
  node: z.object({ slot: count.nullable(), wallet: address.nullable(), bootKey: digest }),
  role: z.string(),
  /** Like the numbers below, null while the node does not know it yet. */
  mandate: count.nullable(),
  leader: z.object({ slot: count, wallet: address, endpoint: z.string() }).nullable(),
  unrecorded: z.object({ elections: z.array(election).max(unrecordedMax) }).optional(),
  recovery: z.object({ number: count, isComplete: z.boolean() }).optional(),
  lastIndex: count.nullable(),
  commitIndex: count.nullable(),
  chain: z.object({
    id: count.nullable(),
    contract: z.string().nullable(),
    block: count.nullable(),
  }),
});

export const membersSchema = z.array(
  z.object({
    slot: count,
    tokenId: z.string(),
    wallet: address,
    instanceId: z.string().regex(hexPattern(20)),
    endpoint: z.string(),
    bootKey: digest,
    role: z.string().nullable(),
  }),
);

export const logPageSchema = z.object({
  entries: z.array(z.looseObject({ index: count, kind: z.string(), content: z.unknown() })),
  firstIndex: count,
});

export type AttestationResponse = z.infer<typeof attestationSchema>;
export type ElectionResponse = z.infer<typeof election>;
export type StatusResponse = z.infer<typeof statusSchema>;
export type MembersResponse = z.infer<typeof membersSchema>;

type Get = (url: URL, timeoutMs: number) => Promise<TextResponse>;

/** Sends requests to one node. */
export type NodeClient = {
  readonly fetchJson: <Schema extends z.ZodType>(
    schema: Schema,
    path: string,
  ) => Promise<Fetched<z.infer<Schema>>>;
  /** The TLS peer of each connection that delivered a response; null for plain HTTP. */
  readonly peers: () => readonly (TlsPeer | null)[];
};

/**
 * @param origin the node's endpoint, http or https
 * @param timeoutMs the timeout for each response; all requests together may take three times as long
 * @param send by default each request has its own connection
 */
export function createNodeClient(origin: string, timeoutMs: number, send: Get = get): NodeClient {
  const deadlineMs = performance.now() + 3 * timeoutMs;
  const peers: (TlsPeer | null)[] = [];
  const base = URL.parse(origin);
  return {
    peers: () => peers,
    async fetchJson(schema, path) {
      if (base === null || !/^https?:$/.test(base.protocol)) {
        return none("its URL is not an http URL");
      }
      const url = new URL(path, base.origin);
      try {
        const remainingMs = Math.max(0, Math.round(deadlineMs - performance.now()));
        const response = await send(url, Math.min(timeoutMs, remainingMs));
        peers.push(response.peer);
        return parseResponse(schema, url, response);
      } catch (error) {
        return none(`${url.pathname}: ${describeError(error)}`);
      }
    },
  };
}

function parseResponse<Schema extends z.ZodType>(
  schema: Schema,
  { pathname }: URL,
  { status, text }: TextResponse,
): Fetched<z.infer<Schema>> {
  if (status !== 200)
    return { ...none(`${pathname}: status ${status}${parseProblemDetail(text)}`), status };
  const parsed = schema.safeParse(JSON.parse(text));
  if (parsed.success) return { kind: "answer", value: parsed.data };
  const [issue] = parsed.error.issues;
  const fieldPath = issue?.path.join(".") || "the top level";
  return none(`${pathname}: invalid response, at ${fieldPath}: ${issue?.message}`);
}

const problemSchema = z.object({ detail: z.string() });

function parseProblemDetail(text: string): string {
  try {
    const { detail } = problemSchema.parse(JSON.parse(text));
    // A waiting member's reason ends with the remedy, so the limit must leave room for that.
    return `, ${detail.slice(0, 2_000)}`;
  } catch {
    return "";
  }
}

const none = (reason: string): { kind: "none"; reason: string } => ({ kind: "none", reason });
