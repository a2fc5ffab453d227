/**
 * Finds the web page that has sent a request.
 *
 * A page usually names its site in `Origin`. It does not when it embeds a response as a script or a picture, or when its
 * owner has pointed the page's own host name at this node (DNS rebinding). Other headers then give it away.
 */
import type { IncomingMessage } from "node:http";
import { isIP } from "node:net";
import { TLSSocket } from "node:tls";
import { getConnection } from "../streamSocket.ts";
import { findTunnel } from "../tunnelProtocol.ts";

/** For a server that has no list of origins, and no permissions. */
export function isFromForeignPage(request: IncomingMessage): boolean {
  const page = findPageOrigin(request);
  return page !== null && !isLocalPage(page, request.headers.host);
}

/** @returns null if the request comes from another program, or from a page of the host that it names */
export function findPageOrigin(request: IncomingMessage): string | null {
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
export function isLocalPage(page: string, host: string | undefined): boolean {
  const url = URL.parse(page);
  if (url === null) return false;
  const name = url.hostname.replace(/^\[|\]$/g, "");
  if (/^(127(\.\d+){3}|::1|(.+\.)?localhost)$/.test(name)) return true;
  // Nobody can register a name without a dot, or one in these domains.
  const isPrivateName = isIP(name) !== 0 || /^[^.]+$|\.(local|internal)$/.test(name);
  return url.host === host && (isPrivateName || url.protocol === "https:");
}

/** The scheme that the client has used. A browser reaches `connect` over plain HTTP. */
export function getScheme({ socket }: IncomingMessage): string {
  const connection = getConnection(socket);
  return connection instanceof TLSSocket && findTunnel(connection) === null ? "https" : "http";
}
