/**
 * Checks for root without a leader, against this member's own state and log. A member that is cut off may not know of a
 * changed password, so use this only for what reveals no data to the caller and changes nothing.
 */
import {
  isEnabled,
  isWorkload,
  type Lookup,
  readUser,
  resolveRights,
} from "../../stateMachine/etcd/rights.ts";
import type { Call } from "../etcd/context.ts";
import { type Credentials, verifyPassword } from "../etcd/passwords.ts";
import type { RequestCredentials } from "../etcd/tokens.ts";
import { RequestError } from "../message/problem.ts";
import { asCallError, createDenialHandler, identifyCaller } from "./caller.ts";

/**
 * @param user takes the place of a token, which cannot be issued without a leader
 * @throws RequestError request.unauthorized; CallError
 */
export async function requireLocalRoot(
  call: Call,
  credentials: RequestCredentials,
  user: Credentials | undefined,
): Promise<void> {
  const { service } = call;
  const read = <Value>(reader: (lookup: Lookup) => Value) =>
    service.store.read("uncommitted", (_store, _moment, lookup) => reader(lookup));
  if (user === undefined) {
    const caller = await identifyCaller(service, credentials, "uncommitted");
    return await read((lookup) => resolveRights(lookup, caller).requireRoot()).catch(
      createDenialHandler(credentials),
    );
  }
  const { name } = user;
  const { hasPermissions, storedHash } = await read((lookup) => ({
    hasPermissions: isEnabled(lookup),
    storedHash: isWorkload(name) ? null : (readUser(lookup, name)?.password ?? null),
  }));
  if (hasPermissions && !(await verifyPassword(call, user, storedHash))) {
    const message = "authentication failed: expected the name and password of a root user";
    throw new RequestError({ code: "request.unauthorized" }, message);
  }
  await read((lookup) => resolveRights(lookup, name).requireRoot()).catch((error: unknown) => {
    throw asCallError(error);
  });
}
