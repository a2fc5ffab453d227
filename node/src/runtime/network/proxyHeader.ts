/**
 * Parses the header of the PROXY protocol, with which a TCP proxy names its client. Version 1 is a line of text, and
 * version 2 is binary. dstack's gateway sends version 2, or passes on the header of a load balancer in front of it.
 *
 * @see https://www.haproxy.org/download/3.0/doc/proxy-protocol.txt
 */
import { isIP, SocketAddress } from "node:net";
import { ipFamily } from "./addresses.ts";

export type ProxyHeader =
  /** `client` is null if the proxy names no IP address, as in its own health checks. */
  | { readonly kind: "header"; readonly bytes: number; readonly client: string | null }
  | { readonly kind: "incomplete" }
  | { readonly kind: "invalid"; readonly reason: string };

const textSignature = Buffer.from("PROXY ");
const textBytesMax = 107;
const binarySignature = Buffer.from("\r\n\r\n\0\r\nQUIT\n");
/** The signature, a byte for version and command, a byte for the protocol, and the length of the rest. */
const fixedBytes = 16;
/** The format allows 64 KiB. This is the most that dstack's gateway passes on. */
const binaryBytesMax = 2_048;
const localCommand = 0x20;
const proxyCommand = 0x21;
/** The length of an address, for TCP over IPv4 and for TCP over IPv6. */
const addressBytesByProtocol: Readonly<Record<number, number>> = { 17: 4, 33: 16 };
/** The other protocols that the specification defines: unspecified, UDP, and Unix sockets. */
const otherProtocols = [0x00, 0x12, 0x22, 0x31, 0x32];

/** @param received the first bytes of a connection, which may end before or after the header */
export function parseProxyHeader(received: Buffer): ProxyHeader {
  if (mayStartWith(received, binarySignature)) return parseBinary(received);
  if (mayStartWith(received, textSignature)) return parseText(received);
  return invalid("the connection does not begin with a PROXY header");
}

function parseText(received: Buffer): ProxyHeader {
  const text = received.toString("latin1", 0, textBytesMax);
  const end = text.indexOf("\r\n");
  if (end < 0) {
    if (text.length < textBytesMax) return { kind: "incomplete" };
    return invalid(`the PROXY header has no line end within ${textBytesMax} bytes`);
  }
  const bytes = end + 2;
  const [, protocol, ...fields] = text.slice(0, end).split(" ");
  if (protocol === "UNKNOWN") return { kind: "header", bytes, client: null };
  const [source = "", destination = "", ...ports] = fields;
  const isAddress = (field: string) =>
    isIP(field) !== 0 && protocol === `TCP${isIP(field)}` && !field.includes("%");
  const isPort = (field: string) => /^\d{1,5}$/.test(field) && Number(field) <= 65_535;
  if (!isAddress(source) || !isAddress(destination) || ports.length !== 2 || !ports.every(isPort)) {
    return invalid("the PROXY header is not TCP4 or TCP6 with two addresses and two ports");
  }
  return { kind: "header", bytes, client: normalize(source) };
}

function parseBinary(received: Buffer): ProxyHeader {
  if (received.length < fixedBytes) return { kind: "incomplete" };
  const command = received.readUInt8(12);
  const protocol = received.readUInt8(13);
  const bytes = fixedBytes + received.readUInt16BE(14);
  if (command !== localCommand && command !== proxyCommand) {
    return invalid("the PROXY header has an unknown version or command");
  }
  if (bytes > binaryBytesMax) {
    return invalid(`the PROXY header is longer than ${binaryBytesMax} bytes`);
  }
  if (received.length < bytes) return { kind: "incomplete" };
  if (command === localCommand || otherProtocols.includes(protocol)) {
    return { kind: "header", bytes, client: null };
  }
  const addressBytes = addressBytesByProtocol[protocol];
  if (addressBytes === undefined) return invalid("the PROXY header has an unknown protocol");
  // Two addresses and two ports. Optional fields may follow, and are skipped.
  if (bytes < fixedBytes + 2 * addressBytes + 4) {
    return invalid("the PROXY header is too short for its addresses");
  }
  const source = received.subarray(fixedBytes, fixedBytes + addressBytes);
  const client =
    addressBytes === 4
      ? source.join(".")
      : normalize(source.toString("hex").replace(/.{4}(?=.)/g, "$&:"));
  return { kind: "header", bytes, client };
}

/** Returns the form that sockets report, so that one client has one spelling. */
function normalize(address: string): string {
  return new SocketAddress({ address, family: ipFamily(address) }).address;
}

function mayStartWith(received: Buffer, signature: Buffer): boolean {
  const length = Math.min(received.length, signature.length);
  return received.subarray(0, length).equals(signature.subarray(0, length));
}

function invalid(reason: string): ProxyHeader {
  return { kind: "invalid", reason };
}
