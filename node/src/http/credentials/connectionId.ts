/** A name for a TLS connection that only its two ends can compute (RFC 8446 §7.5). */
import type { TLSSocket } from "node:tls";

export const renewalPath = "/@cluster/admission/connections";
/** The most connections that one request may name. */
export const connectionIdsMax = 100;

const label = "EXPERIMENTAL-dstack-cluster-connection";
const idBytes = 32;

/** @returns lower-case hex. Call it while the connection is open. */
export function computeConnectionId(socket: TLSSocket): string {
  return socket.exportKeyingMaterial(idBytes, label, Buffer.alloc(0)).toString("hex");
}
