/**
 * Keeps the web pages of other sites away from a cluster whose permissions are off. Such a cluster trusts whoever can
 * reach it, and any page can reach it through the browser of somebody who can.
 */
import type { IncomingMessage } from "node:http";
import { quoted } from "../../errors.ts";
import type { NodeApi } from "../../runtime/nodeApi.ts";
import { isEnabled } from "../../stateMachine/etcd/rights.ts";
import { lendsAccess, type OriginPolicy } from "./cors.ts";
import { createMemberOriginCheck } from "./memberOrigins.ts";
import { findPageOrigin, isLocalPage } from "./pageOrigin.ts";
import { RequestError } from "./problem.ts";

/** Returns null at once unless a foreign page has sent the request. */
export type PageCheck = (request: IncomingMessage) => Promise<RequestError | null> | null;

export function createPageCheck({
  service,
  origins = [],
}: {
  readonly service: NodeApi;
  readonly origins?: OriginPolicy["origins"];
}): PageCheck {
  const isMemberOrigin = createMemberOriginCheck(service);

  async function refuse(page: string, request: IncomingMessage): Promise<RequestError | null> {
    // Only `Origin` keeps a request from using the login of its connection.
    const borrowsLogin = request.headers.origin === undefined && lendsAccess(request);
    if (!borrowsLogin && (await hasPermissions(service).catch(() => false))) return null;
    const message = `expected a web page from localhost, from a member or from one of CORS_ORIGINS, got one from ${quoted(page)}`;
    return new RequestError({ code: "request.origin" }, message);
  }

  return (request) => {
    const page = findPageOrigin(request);
    if (page === null || isLocalPage(page, request.headers.host)) return null;
    const isTrusted =
      origins.includes(page) || isMemberOrigin(page) || page === service.status().node.endpoint;
    return isTrusted ? null : refuse(page, request);
  };
}

async function hasPermissions({ store }: NodeApi): Promise<boolean> {
  return await store.read("uncommitted", (_store, _moment, lookup) => isEnabled(lookup));
}
