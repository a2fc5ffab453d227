/**
 * Limits the requests per second for each user, or for the address of anonymous clients, over HTTP and gRPC together.
 *
 * Behind a gateway, visitors and the operator have one address. So an address has a second allowance for services' routes,
 * and a crowd of visitors cannot keep the operator from signing in or verifying a member.
 */

import type { IncomingMessage } from "node:http";
import type { Socket } from "node:net";
import { setTimeout as pause } from "node:timers/promises";
import type { AnyService } from "../../framework/anyService.ts";
import { recordRefusal } from "../../lib/loadLimits.ts";
import { toClientNetwork } from "../../runtime/network/addresses.ts";
import { getRemoteAddress } from "../../runtime/network/proxyProtocol.ts";
import type { NodeApi } from "../../runtime/nodeApi.ts";
import { getClientNetwork } from "../clientAddress.ts";
import { findCertificateUser, isAnonymous } from "../credentials/certificate.ts";
import { readToken, verifyToken } from "../etcd/tokens.ts";
import { RequestError } from "../message/problem.ts";
import { getConnection } from "../streamSocket.ts";

export type RateLimit = {
  /** Returns a promise only if the user has to be looked up. */
  check(request: IncomingMessage): RequestError | null | Promise<RequestError | null>;
  /**
   * Admits a gRPC call, and resolves once it may begin. Rejects with RequestError request.tooMany, unless the call
   * waits.
   *
   * @returns a function that counts further messages of the call. It refuses none, because that would end the call, and
   * clients would lose their leases
   */
  admit(call: GrpcCallInfo): Promise<() => void>;
};

type GrpcCallInfo = {
  readonly token: string | undefined;
  readonly socket: Socket;
  /** The client's address, if a trusted proxy has named it. */
  readonly client?: string | undefined;
  /** Whether to wait for the next second. etcd's clients treat a refused watch as one that has ended. */
  readonly waitsForRateLimit: boolean;
  /** Ends the wait. */
  readonly signal: AbortSignal;
};

const secondMs = 1_000;
/** These paths are not rate-limited, because monitoring polls most often when a node is in trouble. */
const exemptPaths = /^\/(health|metrics)(\?|$)/;

const clock = {
  // Rounded to whole milliseconds, because a remaining time of just over a second would be reported as two seconds.
  nowMs: () => Math.floor(performance.now()),
  pause: (ms: number, signal: AbortSignal): Promise<void> => pause(ms, undefined, { signal }),
};

export function createRateLimit(
  requestsMax: number,
  { service, services }: { readonly service: NodeApi; readonly services: readonly AnyService[] },
  { nowMs, pause }: typeof clock = clock,
): RateLimit {
  const servicePaths = matchServicePaths(services);
  const counts = new Map<string, number>();
  let windowEndsMs = 0;

  /** @returns the time until more requests are accepted; 0 if this request is accepted */
  function countRequest(caller: string): number {
    const now = nowMs();
    if (now >= windowEndsMs) {
      // All counters are reset together, so no per-caller cleanup is needed, and only the callers of the last second
      // are stored.
      counts.clear();
      windowEndsMs = now + secondMs;
    }
    const count = (counts.get(caller) ?? 0) + 1;
    counts.set(caller, count);
    return count <= requestsMax ? 0 : windowEndsMs - now;
  }

  function tooManyRequests(retryAfterMs: number): RequestError {
    recordRefusal("rate");
    const limit = `expected at most ${requestsMax} requests per second from one caller (RATE_LIMIT)`;
    const message = `${limit}; retry in ${Math.ceil(retryAfterMs)} ms`;
    return new RequestError({ code: "request.tooMany", retryAfterMs }, message);
  }

  function identifyCaller(
    token: string | undefined,
    socket: Socket,
    network: string,
  ): string | Promise<string> {
    const address = `address ${network}`;
    if (token === undefined && isAnonymous(socket)) return address;
    // Looked up locally: to ask the leader about each invalid token would cost more than the limit saves.
    const user =
      token === undefined
        ? findCertificateUser(service, socket, "local", { mayAskLeader: false })
        : service.store.read(
            "local",
            (_store, _revisions, lookup) => verifyToken(lookup, token, service.timeMs()),
            { awaits: "auth" },
          );
    // An invalid token is refused later. Here it counts as anonymous.
    const validUser = user.catch(() => null);
    return validUser.then((name) => (name === null ? address : `user ${name}`));
  }

  return {
    check(request) {
      const { url = "", headers, socket } = request;
      if (exemptPaths.test(url)) return null;
      const network = getClientNetwork(request) + (servicePaths.test(url) ? " at services" : "");
      const caller = identifyCaller(
        readToken(headers.authorization),
        getConnection(socket),
        network,
      );
      const decide = (callerKey: string) => {
        const waitMs = countRequest(callerKey);
        return waitMs > 0 ? tooManyRequests(waitMs) : null;
      };
      return typeof caller === "string" ? decide(caller) : caller.then(decide);
    },
    async admit({ token, socket, client = getRemoteAddress(socket), waitsForRateLimit, signal }) {
      const caller = await identifyCaller(token, socket, toClientNetwork(client));
      for (let waitMs = countRequest(caller); waitMs > 0; waitMs = countRequest(caller)) {
        if (!waitsForRateLimit) throw tooManyRequests(waitMs);
        await pause(waitMs, signal);
      }
      return () => void countRequest(caller);
    },
  };
}

function matchServicePaths(services: readonly AnyService[]): RegExp {
  const patterns = services.flatMap(({ calls }) =>
    calls.map(({ path }) => path.split(/:\w+/).map(RegExp.escape).join("[^/?]+")),
  );
  return new RegExp(`^(?:${patterns.join("|")})(?:\\?|$)`);
}
