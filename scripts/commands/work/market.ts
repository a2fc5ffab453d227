/** The cluster's job market for a worker. Calls have the worker's signature, and go one after another. */
import { setTimeout as pause } from "node:timers/promises";
import { type Account, createClient } from "../../../node/client/index.ts";
import { isPassing, problemIn } from "../../../node/client/problem.ts";
import { signUpload } from "../../../node/src/services/content/uploaders.ts";
import { addressOf, type Signer, signCall } from "../../../node/src/services/signed.ts";
import type { Domain } from "../../../node/src/services/typedCall.ts";
import { reasonOf } from "../../lib/failure.ts";
import { get } from "../../lib/get.ts";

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
    raw: (method, path, given) => exchange({ members, token }, method, path, given),
  };
}

/** @param contract any other one is refused; null: takes that of the member that answers */
export async function domainAt(
  members: readonly string[],
  contract: string | null,
): Promise<Domain> {
  const failures: string[] = [];
  for (const member of members) {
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
    } catch (error) {
      failures.push(`${member}: ${reasonOf(error)}`);
    }
  }
  throw new Error(`no member answers: ${failures.join("; ")}`);
}

/** How long a file waits for members that are away or without a leader. */
const waitMsMax = 60_000;
const againMs = 1_000;

/** @throws Error with the first refusal, or with the reason why no member answered */
export async function exchange(
  options: Pick<MarketOptions, "members" | "token">,
  method: string,
  path: string,
  given: Raw,
): Promise<Uint8Array> {
  const endMs = Date.now() + waitMsMax;
  for (;;) {
    const { bytes, failure, isFinal } = await once(options, method, path, given);
    if (bytes !== null) return bytes;
    if (isFinal || Date.now() > endMs) throw new Error(failure);
    await pause(againMs, undefined, given.signal && { signal: given.signal });
  }
}

type Exchanged = {
  readonly bytes: Uint8Array | null;
  readonly failure: string;
  /** The answer would be the same at any other time. */
  readonly isFinal: boolean;
};

async function once(
  { members, token }: Pick<MarketOptions, "members" | "token">,
  method: string,
  path: string,
  { body, signal }: Raw,
): Promise<Exchanged> {
  const failures = new Set<string>();
  let unknown = 0;
  const headers = token === undefined ? {} : { authorization: token };
  const [place] = path.split("?");
  for (const member of members) {
    signal?.throwIfAborted();
    try {
      const given = { ...(body && { body: Buffer.from(body) }), ...(signal && { signal }) };
      const response = await fetch(new URL(path, member), { method, headers, ...given });
      if (response.ok) {
        return { bytes: new Uint8Array(await response.arrayBuffer()), failure: "", isFinal: true };
      }
      const problem = await problemIn(response);
      const { status, code, title, detail = title } = problem;
      // Another member may know what this one doesn't.
      const isFinal = status < 500 && status !== 404 && !isPassing(problem);
      if (isFinal)
        return { bytes: null, failure: `${method} ${place}: ${code}: ${detail}`, isFinal };
      if (status === 404) unknown += 1;
      failures.add(`${code}: ${detail}`);
    } catch (error) {
      failures.add(`${member}: ${reasonOf(error)}`);
    }
  }
  const failure = `${method} ${place}: ${[...failures].join("; ")}`;
  return { bytes: null, failure, isFinal: unknown === members.length };
}
