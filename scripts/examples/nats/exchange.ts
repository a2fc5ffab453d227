/** Sends one message over NATS's text protocol, on a new connection, and reads the responses. TLS is not supported. */
import { randomUUID } from "node:crypto";
import { connect } from "node:net";

export type Exchange = {
  /** Such as nats://user:password@localhost:4222. */
  readonly server: string;
  readonly subject: string;
  readonly text: string;
  /** For a receiver that publishes its responses on a fixed subject, instead of replying. */
  readonly responseSubject?: string;
};

/**
 * Yields the replies, and all messages on `responseSubject`. The connection is closed when the caller stops reading.
 *
 * @throws Error if the server rejects the message or disconnects, or nobody has subscribed to the subject
 */
export async function* exchange(
  { server, subject, text, responseSubject }: Exchange,
  signal: AbortSignal,
): AsyncGenerator<string, never> {
  const { hostname, port, username, password } = new URL(server);
  const socket = connect({ host: hostname, port: Number(port || 4222), signal });
  const inbox = `_INBOX.${randomUUID()}`;
  const [user, pass] = [username, password].map(decodeURIComponent);
  // With the last two options, the server responds with a headers-only message if there is no subscriber.
  const options = { user, pass, verbose: false, headers: true, no_responders: true };
  socket.write(`CONNECT ${JSON.stringify(options)}\r\nSUB ${inbox} 1\r\n`);
  if (responseSubject !== undefined) socket.write(`SUB ${responseSubject} 2\r\n`);
  socket.write(`PUB ${subject} ${inbox} ${Buffer.byteLength(text)}\r\n${text}\r\n`);
  let unread = Buffer.alloc(0);
  // Leaving the loop closes the connection.
  for await (const chunk of socket) {
    unread = Buffer.concat([unread, chunk]);
    for (let end = unread.indexOf("\r\n"); end >= 0; end = unread.indexOf("\r\n")) {
      const [verb, ...words] = unread.toString("utf8", 0, end).split(" ");
      const rest = unread.subarray(end + 2);
      if (verb === "MSG" || verb === "HMSG") {
        const length = Number(words.at(-1));
        if (rest.length < length + 2) break;
        const isStatus = verb === "HMSG" && words[0] === inbox;
        if (isStatus && rest.toString("utf8", 0, 12) === "NATS/1.0 503") {
          throw new Error(`nobody has subscribed to ${subject}`);
        }
        yield rest.toString("utf8", verb === "HMSG" ? Number(words.at(-2)) : 0, length);
        unread = rest.subarray(length + 2);
        continue;
      }
      if (verb === "-ERR") throw new Error(`NATS returned an error: ${words.join(" ")}`);
      if (verb === "PING") socket.write("PONG\r\n");
      unread = rest;
    }
  }
  throw new Error("NATS closed the connection");
}

/** @returns the first reply @throws Error as `exchange` does */
export async function request(message: Exchange, signal: AbortSignal): Promise<string> {
  for await (const reply of exchange(message, signal)) return reply;
  throw new Error("NATS closed the connection");
}
