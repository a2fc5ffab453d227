/**
 * A worker's client for the cluster's job market. Signed calls carry the worker's signature, and are sent one at a
 * time.
 */
import type { Account } from "../../../../node/client/index.ts";
import { signUpload } from "../../../../node/src/optional/content/uploaders.ts";
import { type Signer, signCall, signerAddress } from "../../../../node/src/services/signed.ts";
import type { Domain } from "../../../../node/src/services/typedCall.ts";
import { openClient, type TransferOptions, transferBytes } from "../../../clusterAccess/client.ts";
import { fetchDomain } from "../../../clusterAccess/identify.ts";
import { openMembers } from "../../../clusterAccess/members.ts";

/** `contract`: the cluster's membership contract. */
export type Market = Domain & {
  /** The worker's address. */
  readonly address: string;
  /** @param route as the service declares it @throws RefusedError, UnansweredError */
  signedCall<Result>(route: string, body?: object, params?: Params): Promise<Result>;
  /** Calls without a signature. */
  call<Result>(
    route: string,
    options?: {
      readonly params?: Params;
      readonly query?: Params;
      readonly body?: unknown;
      readonly signal?: AbortSignal;
    },
  ): Promise<Result>;
  /** Returns the members' signed proof of what a key holds. */
  proof(key: string): Promise<string>;
  /** @returns the query for the upload of a file */
  signUpload(cid: string): string;
  /** Transfers bytes. Any member may respond. */
  raw(method: "GET" | "POST", path: string, options: TransferOptions): Promise<Uint8Array>;
};

type Params = Readonly<Record<string, string>>;

export type MarketOptions = {
  /** URLs of members. */
  readonly members: readonly string[];
  readonly signer: Signer;
  /**
   * The membership contract of the only cluster for which calls are signed; null to sign for whichever cluster
   * responds.
   */
  readonly contract: string | null;
  /** From `login`; sent with every call. */
  readonly token?: string | undefined;
};

export async function openMarket({
  members,
  signer,
  contract,
  token,
}: MarketOptions): Promise<Market> {
  const domain = await fetchDomain(members, contract);
  // The client is untyped: the services are defined in the cluster, not in this program, so the responding member
  // validates the routes.
  const client = openClient(members, token);
  const { call } = client.service<never>() as unknown as {
    call(route: string, options: object): Promise<never>;
  };
  const failover = openMembers(members, { discovers: true });
  const address = signerAddress(signer);
  const signTypedData: Account["signTypedData"] = async ({ message: { route, body, nonce } }) =>
    signCall(signer, domain, { route, body: JSON.parse(body), nonce: Number(nonce) }).signature;
  const signed = client.signedBy({ address, signTypedData }, domain);

  return {
    address,
    ...domain,
    signedCall: (route, body = {}, params = {}) =>
      signed.call(route as `POST /${string}`, { params, body }) as Promise<never>,
    call: (route, options = {}) => call(route, options),
    proof: (key) => client.proof(key),
    signUpload: (cid) => signUpload(signer, domain, cid),
    raw: (method, path, options) => transferBytes({ failover, token }, method, path, options),
  };
}
