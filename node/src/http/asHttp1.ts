/**
 * Translates the head of a request from HTTP/2 to HTTP/1.0, and the head of its response back. @see RFC 9113 §8.2, §8.3
 */
import { type Headers, literal } from "./http2/hpack.ts";

export type RequestHead = {
  readonly text: string;
  /** The body's declared length; null without one. */
  readonly length: number | null;
};

const pseudoNames: ReadonlySet<string> = new Set([":method", ":scheme", ":authority", ":path"]);
/** These describe a connection, and HTTP/2 forbids them. */
const connectionHeaders: ReadonlySet<string> = new Set([
  "connection",
  "keep-alive",
  "proxy-connection",
  "transfer-encoding",
  "upgrade",
]);
const token = /^[!#$%&'*+.^_`|~0-9a-z-]+$/;

/**
 * In HTTP/1.0 the server sends its response without chunks, and then closes.
 *
 * @param hasBody a body without a declared length has to follow in chunks
 * @returns null for a malformed request. Its text could otherwise be read as other headers, or as a second request.
 */
export function toHttp1RequestHead(headers: Headers, hasBody: boolean): RequestHead | null {
  const pseudoHeaders = new Map<string, string>();
  const fields: Headers[number][] = [];
  for (const [name, value] of headers) {
    if (/[\0\r\n]/.test(value)) return null;
    if (pseudoNames.has(name) && fields.length === 0 && !pseudoHeaders.has(name))
      pseudoHeaders.set(name, value);
    else if (isField(name, value)) fields.push([name, value]);
    else return null;
  }
  const [method = "", path = ""] = [pseudoHeaders.get(":method"), pseudoHeaders.get(":path")];
  if (
    !pseudoHeaders.has(":scheme") ||
    !token.test(method.toLowerCase()) ||
    !/^[^ \t]+$/.test(path)
  ) {
    return null;
  }
  const [length, ...extraLengths] = fields.filter(([name]) => name === "content-length");
  if (extraLengths.length > 0 || (length !== undefined && !/^\d{1,15}$/.test(length[1])))
    return null;
  const host = pseudoHeaders.get(":authority");
  const forwarded = fields.filter(
    ([name]) => name !== "te" && (name !== "host" || host === undefined),
  );
  if (host !== undefined) forwarded.push(["host", host]);
  if (hasBody && length === undefined) forwarded.push(["transfer-encoding", "chunked"]);
  const lines = forwarded.map(([name, value]) => `${name}: ${value}\r\n`);
  return {
    text: `${method} ${path} HTTP/1.0\r\n${lines.join("")}\r\n`,
    length: length === undefined ? null : Number(length[1]),
  };
}

function isField(name: string, value: string): boolean {
  return (
    token.test(name) && !connectionHeaders.has(name) && (name !== "te" || value === "trailers")
  );
}

/** @param head the server's own text, up to the empty line @returns encoded headers */
export function toHttp2ResponseHeaders(head: string): Buffer {
  const [statusLine = "", ...lines] = head.split("\r\n");
  const encoded = [literal(":status", statusLine.split(" ")[1] ?? "")];
  for (const line of lines) {
    const colon = line.indexOf(":");
    const name = line.slice(0, colon).toLowerCase();
    if (!connectionHeaders.has(name)) encoded.push(literal(name, line.slice(colon + 1).trim()));
  }
  return Buffer.concat(encoded);
}
