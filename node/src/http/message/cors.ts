/**
 * CORS and cross-site request protection: web pages of other sites may read, but not change anything. While
 * permissions are off, foreignPages.ts refuses them altogether.
 *
 * Browsers let any page send, without a preflight request, whatever an HTML form could send. They name the page's site
 * in `Origin`, which other programs leave out. A site may make changes if it is listed, or if it is this node or
 * another admitted member. A host chooses its member's address, so that member's pages must bring their own login.
 *
 * Safety assumes: the operator trusts all content on a listed site.
 */

import type { IncomingMessage, ServerResponse } from "node:http";
import { isIP } from "node:net";
import { TLSSocket } from "node:tls";
import { quoted } from "../../errors.ts";
import type { NodeApi } from "../../runtime/nodeApi.ts";
import { getConnection } from "../streamSocket.ts";
import { findTunnel } from "../tunnelProtocol.ts";
import { getScheme } from "./pageOrigin.ts";
import { RequestError } from "./problem.ts";

const allowOriginHeader = "access-control-allow-origin";

export type OriginPolicy = {
  readonly service: Pick<NodeApi, "status">;
  /** Origins such as "https://app.example". */
  readonly origins: readonly string[];
  readonly isMemberOrigin: (origin: string) => boolean;
};

/**
 * Sets the headers that let an admitted page read the response.
 *
 * @returns whether this was a preflight request, which is now answered
 */
export function applyCors(
  { service, origins, isMemberOrigin }: OriginPolicy,
  request: IncomingMessage,
  response: ServerResponse,
): boolean {
  const { origin } = request.headers;
  if (origin === undefined) return false;
  const isListed = origins.includes(origin) || (isMemberOrigin(origin) && !lendsAccess(request));
  if (!isListed && !isOwnOrigin(origin, request, service)) return false;
  response.setHeader(allowOriginHeader, origin);
  response.setHeader("access-control-expose-headers", "*");
  if (!isListed || request.method !== "OPTIONS") return false;
  response.writeHead(204, preflight).end();
  return true;
}

/** Whether the connection would give a page the access of its user's `connect`, or of a client certificate. */
export function lendsAccess({ socket }: IncomingMessage): boolean {
  const connection = getConnection(socket);
  if (!(connection instanceof TLSSocket)) return false;
  return findTunnel(connection) !== null || connection.getPeerX509Certificate() !== undefined;
}

const preflight = {
  "access-control-allow-methods": "GET, HEAD, POST, PUT, PATCH, DELETE",
  // The wildcard does not cover `authorization`.
  "access-control-allow-headers": "*, authorization",
  "access-control-max-age": "600",
  vary: "origin",
} as const;

/**
 * A host name counts only if it is this node's endpoint: the owner of any other name can point it here after a browser
 * has loaded a page from it (DNS rebinding).
 */
function isOwnOrigin(
  origin: string,
  request: IncomingMessage,
  service: OriginPolicy["service"],
): boolean {
  const host = URL.parse(origin)?.hostname.replace(/^\[|\]$/g, "") ?? "";
  const isAddress = host === "localhost" || isIP(host) !== 0;
  if (isAddress && origin === `${getScheme(request)}://${request.headers.host}`) return true;
  return origin === service.status().node.endpoint;
}

/** @returns why a request that would change something is refused; null if it is not */
export function findOriginRefusal(
  origin: string | undefined,
  response?: ServerResponse,
): string | null {
  if (origin === undefined || response?.hasHeader(allowOriginHeader) === true) return null;
  return `Origin: expected none, a member's endpoint or one of CORS_ORIGINS, got ${quoted(origin)}`;
}

/** @throws RequestError request.origin */
export function requireAllowedOrigin(origin: string | undefined, response?: ServerResponse): void {
  const refusal = findOriginRefusal(origin, response);
  if (refusal !== null) throw new RequestError({ code: "request.origin" }, refusal);
}
