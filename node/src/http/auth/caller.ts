/** Identifies the sender of a request, and finds its rights in the store. */
import { TLSSocket } from "node:tls";
import { CallError } from "../../runtime/calls/calls.ts";
import type { Consistency, MayRead, NodeApi } from "../../runtime/nodeApi.ts";
import { EtcdError, isDenial } from "../../stateMachine/etcd/errors.ts";
import { leasePrefix } from "../../stateMachine/etcd/leases.ts";
import { type Rights, resolveRights } from "../../stateMachine/etcd/rights.ts";
import { singleKey } from "../../store/bytes.ts";
import { isAnonymous } from "../credentials/certificate.ts";
import { identify, type RequestCredentials } from "../etcd/tokens.ts";
import { RequestError } from "../message/problem.ts";

/** Rejects with RequestError request.unauthorized */
export async function identifyCaller(
  service: NodeApi,
  credentials: RequestCredentials,
  consistency: Consistency = "local",
): Promise<string | null> {
  try {
    return await identify(service, credentials, consistency);
  } catch (error) {
    if (!(error instanceof EtcdError)) throw error;
    const message = "Authorization: expected a token that is still valid";
    throw new RequestError({ code: "request.unauthorized" }, message);
  }
}

/** If the store's permissions deny a query, converts the error into the one that a denied command throws. */
export function asCallError(error: unknown): unknown {
  if (!(error instanceof EtcdError) || !isDenial(error)) return error;
  const { message: reason } = error;
  return new CallError({ code: "command.denied", reason }, reason, { cause: error });
}

/** Rejects with RequestError request.unauthorized */
export async function readCallerRights(
  service: NodeApi,
  credentials: RequestCredentials,
  consistency: Consistency = "local",
): Promise<Rights> {
  const caller = await identifyCaller(service, credentials, consistency);
  return service.store.read(consistency, (_store, _revisions, lookup) =>
    resolveRights(lookup, caller),
  );
}

export function createReadFilter({ requireRead, requireUser, requireRoot }: Rights): MayRead {
  return (key, space = "data") => {
    try {
      if (space === "data") requireRead(singleKey(key));
      // As in etcd, users may list leases. Anonymous callers may not, because they could keep them alive without a
      // login.
      else if (key.startsWith(leasePrefix)) requireUser();
      else requireRoot();
      return true;
    } catch (error) {
      if (error instanceof EtcdError) return false;
      throw error;
    }
  };
}

/**
 * Returns a `catch` handler for permission errors. Callers without credentials are asked to authenticate, and
 * authenticated callers are denied.
 */
export function createDenialHandler({ token, socket }: RequestCredentials) {
  return (error: unknown): never => {
    const denied = asCallError(error);
    if (!(denied instanceof CallError) || denied.fault.code !== "command.denied") throw denied;
    const isCertified =
      !isAnonymous(socket) ||
      (socket instanceof TLSSocket && socket.getPeerX509Certificate() !== undefined);
    if (isCertified || (typeof token === "string" && token !== "")) throw denied;
    const message =
      "no token: expected the header Authorization: Bearer …, with a token from POST /login or /v3/auth/authenticate";
    throw new RequestError({ code: "request.unauthorized" }, message);
  };
}
