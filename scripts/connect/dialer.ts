/** Opens the connection to a member that carries one client's bytes, and tells the member about that client. */
import type { TLSSocket } from "node:tls";
import { formatTunnelProtocol, type Tunnel } from "../../node/src/http/tunnelProtocol.ts";
import { connectTls } from "../clusterAccess/tls.ts";
import type { Identity } from "./identity.ts";

/** Timeout for connecting and the TLS handshake, after which the next member is tried. */
const connectTimeoutMs = 3_000;

/** @throws PinMismatchError; Error if the member cannot be reached, or does not confirm the tunnel's namespace */
export async function dial(
  { endpoint, pin }: { readonly endpoint: string; readonly pin: string },
  tunnel: Tunnel,
  identity: Identity | null,
): Promise<TLSSocket> {
  const protocol = formatTunnelProtocol(tunnel);
  const socket = await connectTls(new URL(endpoint), {
    pin,
    protocol,
    signal: AbortSignal.timeout(connectTimeoutMs),
    secureContext: identity?.secureContext,
  });
  if (!tunnel.hasNamespace || socket.alpnProtocol === protocol) return socket;
  // A server that ignores the offer would store the client's keys as ordinary ones.
  socket.destroy();
  throw new Error(`${endpoint} has not confirmed the namespace, so it gets no connections`);
}
