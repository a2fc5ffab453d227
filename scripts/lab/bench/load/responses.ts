/** Parses HTTP/1.1 responses from a connection's bytes. Every response must have a Content-Length. */

export type HttpResponse = {
  readonly status: number;
  /** Seconds of `Retry-After`; null when there is none. */
  readonly retryAfterSeconds: number | null;
  readonly body: string;
};

const headEnd = "\r\n\r\n";

/**
 * @param onResponse called for each complete response, in order
 * @returns a function that takes the next chunk of bytes
 * @throws Error if the bytes are not an HTTP/1.1 response with a Content-Length
 */
export function createResponseReader(
  onResponse: (response: HttpResponse) => void,
): (bytes: Buffer) => void {
  let pending = "";
  return (bytes) => {
    // In latin1 one byte is one character, so lengths stay correct. The bodies that the benchmark inspects are ASCII.
    pending += bytes.toString("latin1");
    let start = 0;
    for (;;) {
      const end = pending.indexOf(headEnd, start);
      if (end < 0) break;
      const head = pending.slice(start, end);
      const bodyStart = end + headEnd.length;
      const bodyEnd = bodyStart + parseContentLength(head);
      if (bodyEnd > pending.length) break;
      onResponse({
        status: parseStatus(head),
        retryAfterSeconds: parseRetryAfter(head),
        body: pending.slice(bodyStart, bodyEnd),
      });
      start = bodyEnd;
    }
    pending = pending.slice(start);
  };
}

function parseStatus(head: string): number {
  const status = Number(/^HTTP\/1\.1 (\d{3}) /.exec(head)?.[1]);
  if (status >= 100) return status;
  throw new Error(`expected an HTTP/1.1 status line, got ${JSON.stringify(head.slice(0, 64))}`);
}

function parseContentLength(head: string): number {
  const length = /\r\ncontent-length: *(\d+)/i.exec(head)?.[1];
  if (length !== undefined) return Number(length);
  throw new Error(`expected a Content-Length in ${JSON.stringify(head.slice(0, 256))}`);
}

function parseRetryAfter(head: string): number | null {
  const seconds = /\r\nretry-after: *(\d+)/i.exec(head)?.[1];
  return seconds === undefined ? null : Number(seconds);
}
