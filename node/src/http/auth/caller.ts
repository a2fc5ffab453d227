/** Identifies the sender of a request, and finds its rights in the store. */
import { TLSSocket } from "node:tls";
import type { AnyService } from "../../framework/anyService.ts";
import { hasPrivateFields } from "../../framework/privateTables.ts";
import type { MayRead } from "../../runtime/api/evidence.ts";
import type { Consistency } from "../../runtime/api/storeAccess.ts";
import { CallError } from "../../runtime/calls/calls.ts";
import type { NodeApi } from "../../runtime/nodeApi.ts";
import { codes, EtcdError, findStatusCode, isDenial } from "../../stateMachine/etcd/errors.ts";
import { leasePrefix } from "../../stateMachine/etcd/leases.ts";
import { isWallet, type Rights, resolveRights } from "../../stateMachine/etcd/rights.ts";
import { type Interval, keyAfter, singleKey } from "../../store/bytes.ts";
import { findEmbeddedKey } from "../../store/privateKeys.ts";
import { isAnonymous } from "../credentials/certificate.ts";
import { identify, isPasswordToken, type RequestCredentials } from "../etcd/tokens.ts";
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

/**
 * Root can give any user a password, even one that is named after a wallet. A service with private tables must be able to
 * rely on such a name, so it accepts only a wallet that has signed in with its signature.
 *
 * Rejects with RequestError request.unauthorized
 */
export async function identifyServiceCaller(
  service: NodeApi,
  definition: Pick<AnyService, "fields">,
  credentials: RequestCredentials,
  consistency: Consistency = "local",
): Promise<string | null> {
  const caller = await identifyCaller(service, credentials, consistency);
  if (caller === null || !hasPrivateFields(definition) || !isWallet(caller)) return caller;
  // No certificate can name a wallet, so there is a token.
  if (!isPasswordToken(String(credentials.token))) return caller;
  const message =
    "Authorization: this service has private tables, so a wallet cannot use a password: expected a token from POST /login";
  throw new RequestError({ code: "request.unauthorized" }, message);
}

/**
 * If the store's permissions deny a query, converts the error into the one that a denied command throws. A denial
 * because of expired roles becomes `node.unavailable`, since another member may allow the call.
 */
export function asCallError(error: unknown): unknown {
  const reason = findDenialReason(error);
  if (reason === null) return error;
  if (findStatusCode(reason) === codes.unavailable)
    return new CallError({ code: "node.unavailable", reason }, reason, { cause: error });
  if (error instanceof CallError) return error;
  return new CallError({ code: "command.denied", reason }, reason, { cause: error });
}

function findDenialReason(error: unknown): string | null {
  if (error instanceof EtcdError) return isDenial(error) ? error.message : null;
  const isDenied = error instanceof CallError && error.fault.code === "command.denied";
  return isDenied ? error.fault.reason : null;
}

/** Rejects with RequestError request.unauthorized */
export async function readCallerRights(
  service: NodeApi,
  credentials: RequestCredentials,
  consistency: Consistency = "local",
): Promise<Rights> {
  const caller = await identifyCaller(service, credentials, consistency);
  return service.store.read(
    consistency,
    (_store, _revisions, lookup) => resolveRights(lookup, caller),
    { awaits: "auth" },
  );
}

export function createReadFilter({ requireRead, requireUser, requireRoot }: Rights): MayRead {
  function requireName({ from, to }: Interval): void {
    const embedded = findEmbeddedKey(from);
    if (embedded !== null && to === keyAfter(from)) requireRead(singleKey(embedded));
    // As in etcd, users may list leases. Anonymous callers may not, because they could keep them alive without a
    // login.
    else if (embedded === null && from.startsWith(leasePrefix)) requireUser();
    else requireRoot();
  }

  return (keys) => {
    try {
      if (keys.space === "data") requireRead(keys);
      else requireName(keys);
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
    throw new RequestError({ code: "request.unauthorized", condition: "noToken" }, message);
  };
}
