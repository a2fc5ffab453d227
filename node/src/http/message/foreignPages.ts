/**
 * Keeps the web pages of other sites away from a cluster whose permissions are off. Such a cluster trusts whoever can
 * reach it, and any page can reach it through the browser of somebody who can.
 *
 * A page usually names its site in `Origin`. It does not when it embeds a response as a script or a picture, or when its
 * owner has pointed the page's own host name at this node (DNS rebinding). Other headers then give it away.
 */
import type { IncomingMessage } from "node:http";
import { isIP } from "node:net";
import { quoted } from "../../errors.ts";
import type { NodeApi } from "../../runtime/nodeApi.ts";
import { isEnabled } from "../../stateMachine/etcd/rights.ts";
import { getScheme, lendsAccess, type OriginPolicy } from "./cors.ts";
import { createMemberOriginCheck } from "./memberOrigins.ts";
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

/** For a server that has no list of origins, and no permissions. */
export function isFromForeignPage(request: IncomingMessage): boolean {
  const page = findPageOrigin(request);
  return page !== null && !isLocalPage(page, request.headers.host);
}

/** @returns null if the request comes from another program, or from a page of the host that it names */
function findPageOrigin(request: IncomingMessage): string | null {
  const { headers } = request;
  if (headers.origin !== undefined) return headers.origin;
  // Browsers send these headers only to localhost and over HTTPS, where no name can be rebound.
  const mode = headers["sec-fetch-mode"];
  if (mode !== undefined) {
    const isEmbedded = mode === "no-cors" && headers["sec-fetch-site"] === "cross-site";
    return isEmbedded ? (URL.parse(headers.referer ?? "")?.origin ?? "null") : null;
  }
  // A page cannot remove the language. Headless Chromium sends none, but lets no page change its user agent.
  const isBrowser = "accept-language" in headers || headers["user-agent"]?.includes("AppleWebKit");
  return isBrowser ? `${getScheme(request)}://${headers.host}` : null;
}

/** Whether the page comes from the browser's own machine, or from this node under a name that cannot be rebound. */
function isLocalPage(page: string, host: string | undefined): boolean {
  const url = URL.parse(page);
  if (url === null) return false;
  const name = url.hostname.replace(/^\[|\]$/g, "");
  if (/^(127(\.\d+){3}|::1|(.+\.)?localhost)$/.test(name)) return true;
  // Nobody can register a name without a dot, or one in these domains.
  const isPrivateName = isIP(name) !== 0 || /^[^.]+$|\.(local|internal)$/.test(name);
  return url.host === host && (isPrivateName || url.protocol === "https:");
}
