/** Opens the connection to a member that carries one client's bytes, and tells the member about that client. */
import type { TLSSocket } from "node:tls";
import { formatTunnelProtocol, type Tunnel } from "../../../node/src/http/tunnelProtocol.ts";
import { connectTls } from "../../clusterAccess/tls.ts";
import type { Identity } from "./identity.ts";

/** Timeout for connecting and the TLS handshake, after which the next member is tried. */
const connectTimeoutMs = 3_000;

/** @throws PinMismatchError; Error if the member cannot be reached, or lacks the namespace that the tunnel needs */
export type Dial = (
  member: { readonly endpoint: string; readonly pin: string },
  tunnel: Tunnel,
  identity: Identity | null,
) => Promise<TLSSocket>;

/** @param report called once for each start of a member that is too old */
export function createDialer(report: (message: string) => void): Dial {
  const reportedPins = new Set<string>();
  return async ({ endpoint, pin }, tunnel, identity) => {
    const tunnelProtocol = formatTunnelProtocol(tunnel);
    const socket = await connectTls(new URL(endpoint), {
      pin,
      protocol: [tunnelProtocol, tunnel.protocol],
      signal: AbortSignal.timeout(connectTimeoutMs),
      secureContext: identity?.secureContext,
    });
    if (!tunnel.hasNamespace || socket.alpnProtocol === tunnelProtocol) return socket;
    // An earlier release would store the client's keys as ordinary ones.
    socket.destroy();
    const problem = `${endpoint} gets no connections, because its release has no namespaces: upgrade it to use --namespace`;
    if (!reportedPins.has(pin)) report(problem);
    reportedPins.add(pin);
    throw new Error(problem);
  };
}
