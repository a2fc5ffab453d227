/**
 * Carries a request for a member's view of the contract (protocol.md, 14.2): a nonce in one direction, and text in the
 * other, over a separate connection to the peer port. Neither side is verified here, because the response is signed.
 */
import { connect, type TLSSocket } from "node:tls";
import { viewNonceBytes } from "../runtime/ports.ts";
import { parseTarget } from "./dialler.ts";
import { type BootIdentity, tlsOptions } from "./identity.ts";

/** The ALPN protocol. */
export const viewProtocol = "view/1";

/** Returns null while the node has no view. */
export type RespondWithView = (nonce: Uint8Array) => string | null;

/** Enough for a statement with the largest number of admissions. */
const responseBytesMax = 32 * 1024;

/** Resolves with the response; null if there is none within `timeoutMs`. */
export function queryView(
  { identity, timeoutMs }: { readonly identity: BootIdentity; readonly timeoutMs: number },
  peerEndpoint: string,
  nonce: Uint8Array,
): Promise<string | null> {
  const target = parseTarget(peerEndpoint);
  if (target === null) return Promise.resolve(null);
  const socket = connect({ ...target, ...tlsOptions(identity), ALPNProtocols: [viewProtocol] });
  closeAfter(socket, timeoutMs);
  return new Promise((resolve) => {
    let response = Buffer.alloc(0);
    socket.once("secureConnect", () => socket.write(nonce));
    socket.on("data", (chunk: Uint8Array) => {
      response = Buffer.concat([response, chunk]);
      if (response.length > responseBytesMax) socket.destroy();
    });
    socket.once("end", () => resolve(response.length === 0 ? null : response.toString()));
    socket.once("close", () => resolve(null));
  });
}

/** Responds once, and closes the connection within `timeoutMs`. */
export function serveViewQuery(
  socket: TLSSocket,
  respond: RespondWithView,
  timeoutMs: number,
): void {
  closeAfter(socket, timeoutMs);
  let request = Buffer.alloc(0);
  socket.on("data", (chunk: Uint8Array) => {
    request = Buffer.concat([request, chunk]);
    if (request.length > viewNonceBytes) socket.destroy();
    else if (request.length === viewNonceBytes) socket.end(respond(request) ?? "");
  });
}

function closeAfter(socket: TLSSocket, timeoutMs: number): void {
  const timer = setTimeout(() => socket.destroy(), timeoutMs);
  socket.on("error", () => socket.destroy());
  socket.once("close", () => clearTimeout(timer));
}
