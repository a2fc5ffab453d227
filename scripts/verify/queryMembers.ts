/** Queries every member that the contract lists, at its registered endpoint. */
import { randomBytes } from "node:crypto";
import { setTimeout as pause } from "node:timers/promises";
import { quorumSize } from "../../node/src/consensus/state/quorum.ts";
import { combineNonces } from "../../node/src/lib/sharedNonce.ts";
import type { MemberRecord } from "../../node/src/runtime/ports.ts";
import { createSingleConnection } from "../clusterAccess/request.ts";
import type { ClusterOnChain } from "./contract.ts";
import {
  type AttestationResponse,
  attestationSchema,
  createNodeClient,
  type Fetched,
  type MembersResponse,
  membersSchema,
  type NodeClient,
  type StatusResponse,
  statusSchema,
} from "./node.ts";

export type MemberResponses = {
  readonly member: MemberRecord;
  /** The URL at which it was asked. */
  readonly endpoint: string;
  /** What the quote must contain, which nobody could know before this request: 32 bytes, hex. */
  readonly nonce: string;
  /** The client that sends requests to this member. */
  readonly client: NodeClient;
  readonly attestation: Fetched<AttestationResponse>;
  readonly status: Fetched<StatusResponse>;
  readonly members: Fetched<MembersResponse>;
};

/** The response from a URL that the contract does not list, and the member that it claims to be. */
export type UnlistedNode =
  | { readonly kind: "member"; readonly responses: MemberResponses }
  | { readonly kind: "nobody"; readonly reason: string };

export type ClusterResponses = {
  /** The responses of each member that the contract lists. */
  readonly listedMembers: readonly MemberResponses[];
  /**
   * The response of the given node if the contract does not list its URL; null if the URL is listed, or no node was
   * given.
   */
  readonly unlistedNode: UnlistedNode | null;
};

type QueryOptions = {
  readonly nodeUrl: string | null;
  readonly timeoutMs: number;
  /** Once a quorum has sent its quotes, a member that has sent no response at all gets only this much longer. */
  readonly silenceMsMax?: number | undefined;
  /** Uses one connection to each member. */
  readonly isLean?: boolean | undefined;
};

export async function queryMembers(
  cluster: ClusterOnChain,
  options: QueryOptions,
): Promise<ClusterResponses> {
  const { members } = cluster;
  const { nodeUrl, timeoutMs } = options;
  const isListed = members.some(({ endpoint }) => parseOrigin(endpoint) === parseOrigin(nodeUrl));
  const [listedMembers, unlistedNode] = await Promise.all([
    queryListedMembers(members, options),
    nodeUrl === null || isListed ? null : queryUnlistedNode(cluster, nodeUrl, timeoutMs),
  ]);
  return { listedMembers, unlistedNode };
}

function queryListedMembers(
  members: readonly MemberRecord[],
  { timeoutMs, silenceMsMax, isLean }: QueryOptions,
): Promise<readonly MemberResponses[]> {
  const overdue = Promise.withResolvers<void>();
  let quoteCount = 0;
  const queries = members.map(async (member) => {
    const { endpoint } = member;
    const connection = isLean ? createSingleConnection() : undefined;
    const client = createNodeClient(endpoint, timeoutMs, connection?.get);
    const querying = queryNode(client).finally(connection?.close);
    const responses = await Promise.race([
      querying,
      overdue.promise.then(() => (client.peers().length > 0 ? querying : describeSilence(client))),
    ]);
    const completesQuorum =
      responses.attestation.kind === "answer" && ++quoteCount === quorumSize(members.length);
    if (completesQuorum && silenceMsMax !== undefined)
      overdue.resolve(pause(silenceMsMax, undefined, { ref: false }));
    return { member, endpoint, ...responses };
  });
  return Promise.all(queries);
}

function describeSilence(client: NodeClient): Omit<MemberResponses, "member" | "endpoint"> {
  const none = { kind: "none", reason: "no response, although a quorum has responded" } as const;
  return { nonce: "", client, attestation: none, status: none, members: none };
}

async function queryUnlistedNode(
  { members, recovery }: ClusterOnChain,
  endpoint: string,
  timeoutMs: number,
): Promise<UnlistedNode> {
  // The URL may be the cluster's one address, where each connection can reach another member.
  const client = createNodeClient(endpoint, timeoutMs, createSingleConnection().get);
  const responses = await queryNode(client);
  const { attestation } = responses;
  if (attestation.kind === "none") return { kind: "nobody", reason: attestation.reason };
  const { wallet } = attestation.value;
  const member = members.find(({ id }) => id === wallet);
  if (member !== undefined)
    return { kind: "member", responses: { member, endpoint, ...responses } };
  const reason = `it claims to be ${wallet}, which the contract does not list`;
  const note = recovery ? `; recovery ${recovery.number} has ended all earlier memberships` : "";
  return { kind: "nobody", reason: `${reason}${note}` };
}

async function queryNode(
  client: NodeClient,
): Promise<Omit<MemberResponses, "member" | "endpoint">> {
  // On a single connection, a slow quote must not hold up the other responses.
  const [status, members, quote] = await Promise.all([
    client.fetchJson(statusSchema, "/status"),
    client.fetchJson(membersSchema, "/members"),
    fetchQuote(client),
  ]);
  return { ...quote, client, status, members };
}

/** A host makes only a few quotes a second, so all verifiers that wait at the same time share one. */
async function fetchQuote(
  client: NodeClient,
): Promise<Pick<MemberResponses, "nonce" | "attestation">> {
  const nonce = randomBytes(32).toString("hex");
  const path = `/attestation?sharedNonce=${nonce}`;
  const attestation = await client.fetchJson(attestationSchema, path);
  if (attestation.kind === "none") return { nonce, attestation };
  const { nonces = [] } = attestation.value;
  return { nonce: nonces.includes(nonce) ? combineNonces(nonces) : nonce, attestation };
}

function parseOrigin(url: string | null): string | null {
  return url === null ? null : (URL.parse(url)?.origin ?? null);
}
