/** Connects to a node, and sends nothing before the node has proved its key. */
import { hash } from "node:crypto";
import { once } from "node:events";
import { connect, type SecureContext, type TLSSocket } from "node:tls";
import { reasonOf } from "../lib/failure.ts";

/** Accepts any node: the data is of no use to anybody else. */
export const anybody = "anybody";

/** The node has another key than the pinned one. It may be another node, or the same after a restart. */
export class OtherKeyError extends Error {
  override readonly name = "OtherKeyError";
}

export type Whom = {
  /**
   * `sha256//` and the hash of the node's public key, as `verify` prints it and curl takes it; null: an authority that
   * Node.js knows has to vouch for the node; `anybody`: accepts any node
   */
  readonly pin: string | null;
  readonly signal: AbortSignal;
  /** The ALPN protocol, for a server that goes by it. */
  readonly protocol?: string;
  /** Contains the client's certificate. */
  readonly secureContext?: SecureContext | undefined;
};

/** @throws OtherKeyError; Error if nobody answers, or no authority vouches for the node */
export async function speakTo(
  url: URL,
  { pin, signal, protocol = "http/1.1", secureContext }: Whom,
): Promise<TLSSocket> {
  const { hostname, port } = url;
  const host = hostname.replace(/^\[|\]$/g, "");
  const servername = /[a-z]/i.test(host) && !host.includes(":") ? { servername: host } : {};
  const whom = { host, port: Number(port || 443), ...servername };
  const options = { ALPNProtocols: [protocol], rejectUnauthorized: pin === null, secureContext };
  const socket = connect({ ...whom, ...options });
  await once(socket, "secureConnect", { signal }).catch((error: unknown) => {
    socket.destroy();
    const remedy = pin === null ? "; expected --pin, as `dstack-cluster verify` prints it" : "";
    throw new Error(`${url.origin}: ${reasonOf(error)}${remedy}`, { cause: error });
  });
  if (pin === null) return socket;
  const key = socket.getPeerX509Certificate()?.publicKey.export({ type: "spki", format: "der" });
  const found = key === undefined ? "no key" : `sha256//${hash("sha256", key, "base64")}`;
  if (found === pin || pin === anybody) return socket;
  socket.destroy();
  throw new OtherKeyError(`${url.origin} speaks with ${found}, expected ${pin}: verify it again`);
}
