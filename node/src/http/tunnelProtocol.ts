/**
 * What `connect` tells a member about a connection that it forwards. It copies the client's bytes unchanged, so it uses the
 * name of the application protocol in the TLS handshake (ALPN), such as `dstack-cluster/1;h2;2379;namespace`.
 *
 * The member selects that name. The handshake protects both the offer and the choice, so a host can read them, but
 * cannot change them.
 */
import { TLSSocket } from "node:tls";

export type HttpProtocol = "h2" | "http/1.1";

export type Tunnel = {
  readonly protocol: HttpProtocol;
  /** The port at which `connect` listens, on its loopback interface. */
  readonly port: number;
  /** Whether the client's whole key space is its app's private one. */
  readonly hasNamespace: boolean;
};

const namePattern = /^dstack-cluster\/1;(h2|http\/1\.1);([1-9]\d{0,4})(;namespace)?$/;

export function formatTunnelProtocol({ protocol, port, hasNamespace }: Tunnel): string {
  return `dstack-cluster/1;${protocol};${port}${hasNamespace ? ";namespace" : ""}`;
}

/** @returns null for any other protocol */
export function parseTunnelProtocol(name: string): Tunnel | null {
  const [, protocol, port, namespace] = namePattern.exec(name) ?? [];
  if (protocol === undefined) return null;
  return {
    protocol: protocol as HttpProtocol,
    port: Number(port),
    hasNamespace: namespace !== undefined,
  };
}

const tunnels = new WeakMap<TLSSocket, Tunnel | null>();

/** @returns null unless `connect` has opened this connection */
export function findTunnel(socket: unknown): Tunnel | null {
  if (!(socket instanceof TLSSocket)) return null;
  let tunnel = tunnels.get(socket);
  if (tunnel === undefined) {
    tunnel = parseTunnelProtocol(socket.alpnProtocol || "");
    tunnels.set(socket, tunnel);
  }
  return tunnel;
}
