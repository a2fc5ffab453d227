/** Calls a member's client endpoint as a new client would, to learn whether it can be reached there. */

import { request as requestHttp } from "node:http";
import { request as requestHttps } from "node:https";
import { createSecureContext } from "node:tls";
import type { ProbeEndpoint } from "../runtime/endpointMonitor.ts";
import { isLoopbackHost } from "../runtime/network/addresses.ts";
import type { MemberRecord } from "../runtime/ports.ts";
import { parseTarget } from "./dialler.ts";

const requestId = "endpoint-probe";

/** @param ownPort the port on which this node listens for clients */
export function createEndpointProbe(ownPort: number): ProbeEndpoint {
  // The probe carries no secret, so it needs neither authorities nor a post-quantum key exchange. Every TLS 1.3
  // server has P-256.
  const tls = { secureContext: createSecureContext({ ca: [], ecdhCurve: "X25519:P-256" }) };
  return (member, timeoutMs) => {
    const url = findProbeUrl(member, ownPort);
    if (url === null) return Promise.resolve(false);
    return new Promise((resolve) => {
      const request = (url.protocol === "https:" ? requestHttps : requestHttp)(url, {
        ...tls,
        agent: false,
        headers: { "x-request-id": requestId },
        // Most members use self-signed certificates. The probe carries no secret, and affects only how this member
        // votes.
        rejectUnauthorized: false,
      });
      const timer = setTimeout(() => request.destroy(), timeoutMs).unref();
      request.on("socket", (socket) => socket.unref());
      request.on("response", ({ statusCode, headers }) => {
        // A gateway whose node is unreachable responds with its own error. A node echoes the request's id.
        const isGatewayError = statusCode === 502 || statusCode === 504;
        resolve(headers["x-request-id"] === requestId && !isGatewayError);
        request.destroy();
      });
      request.on("error", () => resolve(false));
      request.on("close", () => {
        clearTimeout(timer);
        resolve(false);
      });
      request.end();
    });
  };
}

/**
 * A member in another container may register a loopback address, which its host publishes. From here that address
 * leads to this container, so the member is probed at its peer address, on the port that this node uses too.
 */
export function findProbeUrl(
  { endpoint, peerEndpoint }: Pick<MemberRecord, "endpoint" | "peerEndpoint">,
  ownPort: number,
): URL | null {
  const url = URL.parse("/health", endpoint);
  if (url === null || (url.protocol !== "http:" && url.protocol !== "https:")) return null;
  const peerHost = parseTarget(peerEndpoint)?.host;
  if (peerHost === undefined || isLoopbackHost(peerHost) || !isLoopbackHost(url.hostname))
    return url;
  const host = peerHost.includes(":") ? `[${peerHost}]` : peerHost;
  return URL.parse(`${url.protocol}//${host}:${ownPort}/health`);
}
