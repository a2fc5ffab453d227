/** Queries every member that the contract lists, at its registered endpoint. */
import { randomBytes } from "node:crypto";
import type { MemberRecord } from "../../../node/src/runtime/ports.ts";
import { createSingleConnectionGet } from "../../clusterAccess/request.ts";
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
  /** Random, and used only for this request: 32 bytes, hex. */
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

export async function queryMembers(
  { members }: ClusterOnChain,
  { nodeUrl, timeoutMs }: { readonly nodeUrl: string | null; readonly timeoutMs: number },
): Promise<ClusterResponses> {
  const isListed = members.some(({ endpoint }) => parseOrigin(endpoint) === parseOrigin(nodeUrl));
  const [listedMembers, unlistedNode] = await Promise.all([
    Promise.all(
      members.map(async (member) => {
        const { endpoint } = member;
        return { member, endpoint, ...(await queryNode(createNodeClient(endpoint, timeoutMs))) };
      }),
    ),
    nodeUrl === null || isListed ? null : queryUnlistedNode(members, nodeUrl, timeoutMs),
  ]);
  return { listedMembers, unlistedNode };
}

async function queryUnlistedNode(
  members: readonly MemberRecord[],
  endpoint: string,
  timeoutMs: number,
): Promise<UnlistedNode> {
  // The URL may be the cluster's one address, where each connection can reach another member.
  const client = createNodeClient(endpoint, timeoutMs, createSingleConnectionGet());
  const responses = await queryNode(client);
  const { attestation } = responses;
  if (attestation.kind === "none") return { kind: "nobody", reason: attestation.reason };
  const { wallet } = attestation.value;
  const member = members.find(({ id }) => id === wallet);
  if (member !== undefined)
    return { kind: "member", responses: { member, endpoint, ...responses } };
  return { kind: "nobody", reason: `it claims to be ${wallet}, which the contract does not list` };
}

async function queryNode(
  client: NodeClient,
): Promise<Omit<MemberResponses, "member" | "endpoint">> {
  const nonce = randomBytes(32).toString("hex");
  const [attestation, status, listed] = await Promise.all([
    client.fetchJson(attestationSchema, `/attestation?nonce=${nonce}`),
    client.fetchJson(statusSchema, "/status"),
    client.fetchJson(membersSchema, "/members"),
  ]);
  return { nonce, client, attestation, status, members: listed };
}

function parseOrigin(url: string | null): string | null {
  return url === null ? null : (URL.parse(url)?.origin ?? null);
}
