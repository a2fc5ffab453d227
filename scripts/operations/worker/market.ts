/** The cluster's job market for a worker. Calls have the worker's signature, and go one after another. */
import { type Account, createClient } from "../../../node/client/index.ts";
import { isPassing, problemIn } from "../../../node/client/problem.ts";
import { signUpload } from "../../../node/src/services/content/uploaders.ts";
import { addressOf, type Signer, signCall } from "../../../node/src/services/signed.ts";
import type { Domain } from "../../../node/src/services/typedCall.ts";
import { reasonOf } from "../../lib/failure.ts";
import {
  createFailover,
  type Failover,
  MemberError,
  NoMemberError,
} from "../../target/failover.ts";
import { get } from "../../target/request.ts";

/** `contract`: the cluster's membership contract. */
export type Market = Domain & {
  /** The worker's address. */
  readonly address: string;
  /** @param route as the service declares it @throws RefusedError, UnansweredError */
  speak<Answer>(route: string, body?: object, params?: Params): Promise<Answer>;
  /** Calls without a signature. */
  ask<Answer>(
    route: string,
    given?: { readonly params?: Params; readonly query?: Params; readonly body?: unknown },
  ): Promise<Answer>;
  /** Returns the members' signed proof of what a key holds. */
  proof(key: string): Promise<string>;
  /** @returns the query for the upload of a file */
  signUpload(cid: string): string;
  /** Transfers bytes. Any member may answer. */
  raw(method: "GET" | "POST", path: string, given: Raw): Promise<Uint8Array>;
};

type Params = Readonly<Record<string, string>>;
export type Raw = { readonly body?: Uint8Array; readonly signal?: AbortSignal };

export type MarketOptions = {
  /** URLs of members. */
  readonly members: readonly string[];
  readonly signer: Signer;
  /** The only cluster for which it signs; null: the one that answers. */
  readonly contract: string | null;
  /** From `login`; sent with every call. */
  readonly token?: string | undefined;
};

const answerMsMax = 5_000;

export async function openMarket({
  members,
  signer,
  contract,
  token,
}: MarketOptions): Promise<Market> {
  const domain = await domainAt(members, contract);
  // The member that answers checks the routes: the services come from the cluster, not from this program.
  const client = createClient({ members, ...(token !== undefined && { token }) });
  const { call } = client.service<never>() as unknown as {
    call(route: string, given: object): Promise<never>;
  };
  const failover = createFailover(members);
  const address = addressOf(signer);
  const signTypedData: Account["signTypedData"] = async ({ message: { route, body, nonce } }) =>
    signCall(signer, domain, { route, body: JSON.parse(body), nonce: Number(nonce) }).signature;
  const signed = client.signedBy({ address, signTypedData }, domain);

  return {
    address,
    ...domain,
    speak: (route, body = {}, params = {}) =>
      signed.call(route as `POST /${string}`, { params, body }) as Promise<never>,
    ask: (route, given = {}) => call(route, given),
    proof: (key) => client.proof(key),
    signUpload: (cid) => signUpload(signer, domain, cid),
    raw: (method, path, given) => exchange({ failover, token }, method, path, given),
  };
}

/** @param contract any other one is refused; null: takes that of the member that answers */
export async function domainAt(
  members: readonly string[],
  contract: string | null,
): Promise<Domain> {
  async function readDomain(member: string): Promise<Domain> {
    try {
      const { text } = await get(new URL("/status", member), answerMsMax);
      const { chain } = JSON.parse(text) as {
        chain: { id: number | null; contract: string | null };
      };
      if (chain.id === null || chain.contract === null) throw new Error("it knows no contract yet");
      if (contract !== null && chain.contract !== contract) {
        throw new Error(`it is of the cluster ${chain.contract}, expected ${contract}`);
      }
      return { chainId: chain.id, contract: chain.contract };
    } catch (cause) {
      throw new MemberError(`${member}: ${reasonOf(cause)}`, { cause, isTemporary: false });
    }
  }

  return createFailover(members)
    .send(readDomain)
    .catch((cause: unknown) => {
      throw new Error(`no member answers: ${reasonOf(cause)}`, { cause });
    });
}

/** How long a file waits for members that are away or without a leader. */
const waitMsMax = 60_000;

/**
 * Any request here can be repeated: it reads, or uploads a file that its content names.
 *
 * @throws Error with the first refusal, or with the reason why no member answered
 */
export async function exchange(
  { failover, token }: Pick<MarketOptions, "token"> & { readonly failover: Failover },
  method: string,
  path: string,
  { body, signal: outer }: Raw,
): Promise<Uint8Array> {
  const headers = token === undefined ? {} : { authorization: token };
  const init = { method, headers, ...(body && { body: Buffer.from(body) }) };
  const [place] = path.split("?");

  async function transfer(member: string, signal: AbortSignal): Promise<Uint8Array> {
    const answer = await fetch(new URL(path, member), { ...init, signal })
      .then(async (response) => (response.ok ? response.bytes() : problemIn(response)))
      .catch((cause: unknown) => {
        throw new MemberError(`${member}: ${reasonOf(cause)}`, { cause, isTemporary: true });
      });
    if (answer instanceof Uint8Array) return answer;
    const { status, code, title, detail = title } = answer;
    // Another member may have the file that this one lacks.
    if (status === 404 || status >= 500 || isPassing(answer)) {
      throw new MemberError(`${code}: ${detail}`, { isTemporary: status !== 404 });
    }
    throw new Error(`${method} ${place}: ${code}: ${detail}`);
  }

  return failover.send(transfer, { waitMs: waitMsMax, signal: outer }).catch((cause: unknown) => {
    if (!(cause instanceof NoMemberError)) throw cause;
    throw new Error(`${method} ${place}: ${cause.message}`, { cause });
  });
}
