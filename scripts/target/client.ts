/**
 * Calls a cluster through any of its members, to use its services, transfer files, or read the address of its contract.
 */
import { DoNotRetryError } from "../../node/client/errors.ts";
import { type Cluster, createClient } from "../../node/client/index.ts";
import { isRetryable, readProblem } from "../../node/client/problem.ts";
import type { Domain } from "../../node/src/services/typedCall.ts";
import { describeError } from "../lib/failure.ts";
import { createFailover, type Failover, MemberError, NoMemberError } from "./failover.ts";
import { get } from "./request.ts";
import { isSelfSigned } from "./tls.ts";
import { defaultTransport } from "./transport.ts";

export type TransferOptions = { readonly body?: Uint8Array; readonly signal?: AbortSignal };

const statusMsMax = 5_000;

/**
 * Creates a client of the client library that uses the commands' transport. It retries a write only with the same
 * idempotency key.
 */
export function openClient(members: readonly string[], token: string | undefined): Cluster {
  return createClient({
    members,
    fetch: (...args) => defaultTransport.fetch(...args).catch(explainSelfSigned),
    ...(token !== undefined && { token }),
  });
}

/** A retry would reject a member's self-signed certificate too, so that member is not called again. */
function explainSelfSigned(error: unknown): never {
  if (!isSelfSigned(error)) throw error;
  const advice = "self-signed certificate; expected the --url that `dstack-cluster connect` prints";
  throw new DoNotRetryError(advice);
}

/**
 * Reads the cluster's chain id and contract from a member.
 *
 * @param contract the expected contract, or null to accept the contract of the member that responds
 */
export async function domainAt(
  members: readonly string[],
  contract: string | null,
): Promise<Domain> {
  async function readDomain(member: string): Promise<Domain> {
    try {
      const { text } = await get(new URL("/status", member), statusMsMax);
      const { chain } = JSON.parse(text) as {
        chain: { id: number | null; contract: string | null };
      };
      if (chain.id === null || chain.contract === null) throw new Error("it knows no contract yet");
      if (contract !== null && chain.contract !== contract) {
        throw new Error(`it is of the cluster ${chain.contract}, expected ${contract}`);
      }
      return { chainId: chain.id, contract: chain.contract };
    } catch (cause) {
      throw new MemberError(`${member}: ${describeError(cause)}`, { cause, isTemporary: false });
    }
  }

  return createFailover(members)
    .send(readDomain)
    .catch((cause: unknown) => {
      throw new Error(`no member answers: ${describeError(cause)}`, { cause });
    });
}

/** How long a file transfer waits for members that are unreachable or have no leader. */
const waitMsMax = 60_000;

/**
 * Sends a request with failover. Every such request is safe to retry, because it either reads or uploads a
 * content-addressed file.
 *
 * @throws Error with the first refusal, or with the reason why no member responded
 */
export async function exchange(
  { failover, token }: { readonly failover: Failover; readonly token?: string | undefined },
  method: string,
  path: string,
  { body, signal: outer }: TransferOptions,
): Promise<Uint8Array> {
  const headers = token === undefined ? {} : { authorization: token };
  const init = { method, headers, ...(body && { body: Buffer.from(body) }) };
  const [pathname] = path.split("?");

  async function transfer(member: string, signal: AbortSignal): Promise<Uint8Array> {
    const result = await defaultTransport
      .fetch(new URL(path, member), { ...init, signal })
      .then(async (response) =>
        response.ok ? new Uint8Array(await response.arrayBuffer()) : readProblem(response),
      )
      .catch((cause: unknown) => {
        throw new MemberError(`${member}: ${describeError(cause)}`, { cause, isTemporary: true });
      });
    if (result instanceof Uint8Array) return result;
    const { status, code, title, detail = title } = result;
    // Another member may have the file that this one lacks.
    if (status === 404 || status >= 500 || isRetryable(result)) {
      throw new MemberError(`${code}: ${detail}`, { isTemporary: status !== 404 });
    }
    throw new Error(`${method} ${pathname}: ${code}: ${detail}`);
  }

  return failover.send(transfer, { waitMs: waitMsMax, signal: outer }).catch((cause: unknown) => {
    if (!(cause instanceof NoMemberError)) throw cause;
    throw new Error(`${method} ${pathname}: ${cause.message}`, { cause });
  });
}
