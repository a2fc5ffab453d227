/** Calls a cluster through any of its members, to use its services or to transfer files. */

import { DoNotRetryError, UnansweredError } from "../../node/client/errors.ts";
import { type Cluster, createClient } from "../../node/client/index.ts";
import { isRetryable, readProblem } from "../../node/client/problem.ts";
import { printable } from "../../node/src/runtime/lib/printable.ts";
import { describeError, isUnknownAuthority } from "../lib/failure.ts";
import { isIdentified, requireMember } from "./identify.ts";
import { MemberError, type OpenMembers } from "./members.ts";
import { explainProxyStatus, refusalStatuses } from "./proxyStatus.ts";
import { memberUrl, NotMemberError } from "./request.ts";
import { isSelfSigned } from "./tls.ts";
import { defaultTransport, isConnectionRefused } from "./transport.ts";

export type TransferOptions = { readonly body?: Uint8Array; readonly signal?: AbortSignal };

/**
 * Creates a client of the client library that uses the commands' transport. It retries a write only with the same
 * idempotency key.
 */
export function openClient(members: readonly string[], token: string | undefined): Cluster {
  async function fetchFromMember(...[input, init]: Parameters<typeof fetch>): Promise<Response> {
    // The client discovers further members from the contract's list, so only the given URLs can be wrong.
    const member = members.find((url) => String(input).startsWith(withTrailingSlash(url)));
    try {
      const response = await fetchChecked(member, input, init);
      await throwIfProxyRefuses(new URL(String(input)), init, response);
      return response;
    } catch (error) {
      throw toPermanentError(error, members) ?? error;
    }
  }

  return createClient({ members, fetch: fetchFromMember, ...(token !== undefined && { token }) });
}

async function throwIfProxyRefuses(
  url: URL,
  init: RequestInit | undefined,
  response: Response,
): Promise<void> {
  const { status, headers, body } = response;
  if (!refusalStatuses.includes(status) || headers.get("content-type")?.includes("json")) return;
  await body?.cancel();
  const { size } = await new Response(init?.body).blob();
  throw new DoNotRetryError(
    `status ${status} and no JSON: ${explainProxyStatus(url, status, size)}`,
  );
}

function withTrailingSlash(url: string): string {
  return new URL(url).href.replace(/\/*$/, "/");
}

/** @throws NotMemberError if the response is successful, but `member` turns out not to be a member */
async function fetchChecked(
  member: string | undefined,
  ...request: Parameters<typeof fetch>
): Promise<Response> {
  const response = await defaultTransport.fetch(...request);
  if (!response.ok || member === undefined) return response;
  await requireMember(member).catch(async (error: unknown) => {
    await response.body?.cancel();
    throw error;
  });
  return response;
}

/** @returns null if a retry at the same member may succeed */
function toPermanentError(error: unknown, members: readonly string[]): DoNotRetryError | null {
  if (isSelfSigned(error)) {
    return new DoNotRetryError(
      "self-signed certificate; expected the --url that `dstack-cluster connect` prints",
    );
  }
  // Once the cluster has responded, a refused connection means that a member is restarting.
  const isWrongAddress = isConnectionRefused(error) && !members.some(isIdentified);
  const isPermanent =
    isWrongAddress || isUnknownAuthority(error) || error instanceof NotMemberError;
  return isPermanent ? new DoNotRetryError(describeError(error)) : null;
}

/** How long a file transfer waits for members that are unreachable or have no leader. */
const transferWaitMsMax = 60_000;

/**
 * Sends a request with failover. Every such request is safe to retry, because it either reads or uploads a
 * content-addressed file.
 *
 * @throws Error with the first refusal, or with the reason why no member responded
 */
export async function transferBytes(
  { failover, token }: { readonly failover: OpenMembers; readonly token?: string | undefined },
  method: string,
  path: string,
  { body, signal: callerSignal }: TransferOptions,
): Promise<Uint8Array> {
  const headers = token === undefined ? {} : { authorization: token };
  const init = { method, headers, ...(body && { body: Buffer.from(body) }) };
  const [pathname] = path.split("?");

  async function transfer(member: string, signal: AbortSignal): Promise<Uint8Array> {
    const result = await fetchChecked(member, memberUrl(member, path), { ...init, signal })
      .then(async (response) =>
        response.ok ? new Uint8Array(await response.arrayBuffer()) : readProblem(response),
      )
      .catch((cause: unknown) => {
        if (cause instanceof NotMemberError) {
          throw new MemberError(cause.message, { cause, isTemporary: false });
        }
        throw new MemberError(`${member}: ${describeError(cause)}`, { cause, isTemporary: true });
      });
    if (result instanceof Uint8Array) return result;
    const { status, code, title, detail = title } = result;
    const reason = printable(`${code}: ${detail}`);
    // Another member may have the file that this one lacks. Any other 404 is the cluster's response, so a member that is
    // down is not waited for.
    const isMissingFile = status === 404 && path.startsWith("/ipfs/");
    if (isMissingFile || status >= 500 || isRetryable(result)) {
      throw new MemberError(reason, { isTemporary: status !== 404 });
    }
    throw new Error(`${method} ${pathname}: ${reason}`);
  }

  return failover
    .send(transfer, { waitMs: transferWaitMsMax, signal: callerSignal })
    .catch((cause: unknown) => {
      if (!(cause instanceof UnansweredError)) throw cause;
      throw new Error(`${method} ${pathname}: ${cause.message}`, { cause });
    });
}
