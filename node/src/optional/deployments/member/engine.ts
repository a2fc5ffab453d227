/**
 * A client for the machine's container engine, over its socket. It covers only the few calls of Docker's Engine API
 * that a member needs. Docker's own client packages would add a hundred dependencies to the node's attested code.
 *
 * Paths contain no API version, so an engine uses its newest API. This keeps working after the engine drops old
 * versions.
 *
 * @see https://docs.docker.com/reference/api/engine/
 */
import { request } from "node:http";

export class EngineError extends Error {
  /** The HTTP status; 0 if the engine did not respond. */
  readonly status: number;

  constructor(status: number, message: string, options?: ErrorOptions) {
    super(message, options);
    this.status = status;
  }
}

type RequestOptions = {
  readonly query?: Readonly<Record<string, string>>;
  /** Bytes are sent as they are, anything else as JSON. */
  readonly body?: object | Buffer;
  readonly headers?: Readonly<Record<string, string>>;
  /** Idle timeout: the call fails if no data arrives for this long. */
  readonly idleTimeoutMs?: number;
  readonly signal?: AbortSignal;
  /** Closes the connection once `bytesMax` bytes have arrived, instead of waiting for the end of the response. */
  readonly stopsEarly?: boolean;
};

export type Engine = {
  /** Returns the response as JSON. @throws EngineError with the engine's own message */
  json<Body>(method: string, path: string, options?: RequestOptions): Promise<Body>;
  /**
   * Returns the response as bytes.
   * @param bytesMax the response is truncated to this length
   */
  bytes(method: string, path: string, options?: RequestOptions, bytesMax?: number): Promise<Buffer>;
};

const responseBytesMax = 16 * 2 ** 20;

/** @param socket its path, such as /var/run/docker.sock @param defaultIdleTimeoutMs the idle timeout for all calls */
export function createEngineClient(socket: string, defaultIdleTimeoutMs = 30_000): Engine {
  async function bytes(
    method: string,
    path: string,
    {
      query = {},
      body,
      headers,
      signal,
      stopsEarly = false,
      idleTimeoutMs = defaultIdleTimeoutMs,
    }: RequestOptions = {},
    bytesMax = responseBytesMax,
  ): Promise<Buffer> {
    const { status, responseBody } = await new Promise<{ status: number; responseBody: Buffer }>(
      (resolve, reject) => {
        const outgoing = request(
          {
            socketPath: socket,
            method,
            timeout: idleTimeoutMs,
            ...(signal && { signal }),
            path: `${path}?${new URLSearchParams(query)}`,
            headers: {
              host: "engine",
              "content-type": Buffer.isBuffer(body) ? "application/x-tar" : "application/json",
              ...headers,
            },
          },
          (response) => {
            const chunks: Buffer[] = [];
            let size = 0;
            const finish = () => {
              const responseBody = Buffer.concat(chunks).subarray(0, bytesMax);
              resolve({ status: response.statusCode ?? 0, responseBody });
            };
            response.on("data", (chunk: Buffer) => {
              if (size < bytesMax) chunks.push(chunk);
              size += chunk.length;
              if (!stopsEarly || size < bytesMax) return;
              finish();
              outgoing.destroy();
            });
            response.on("end", finish);
            response.on("error", reject);
          },
        );
        outgoing.on("timeout", () =>
          outgoing.destroy(new Error(`no response for ${idleTimeoutMs} ms`)),
        );
        outgoing.on("error", reject);
        outgoing.end(body === undefined || Buffer.isBuffer(body) ? body : JSON.stringify(body));
      },
    ).catch((error: Error) => {
      throw new EngineError(0, `the engine at ${socket}: ${error.message}`, { cause: error });
    });
    if (status >= 400) throw new EngineError(status, parseErrorMessage(responseBody));
    return responseBody;
  }
  return {
    bytes,
    async json(method, path, options) {
      const responseBody = await bytes(method, path, options, responseBytesMax + 1);
      if (responseBody.length > responseBytesMax) {
        const tooLarge = `more than ${responseBytesMax} bytes`;
        throw new EngineError(
          0,
          `the engine at ${socket} responded to ${method} ${path} with ${tooLarge}`,
        );
      }
      try {
        return responseBody.length === 0 ? null : JSON.parse(responseBody.toString("utf8"));
      } catch (error) {
        const message = `the engine at ${socket} responded to ${method} ${path} with invalid JSON`;
        throw new EngineError(0, message, { cause: error });
      }
    },
  };
}

function parseErrorMessage(responseBody: Buffer): string {
  const text = responseBody.toString("utf8");
  try {
    return String((JSON.parse(text) as { readonly message: unknown }).message);
  } catch {
    return text.trim();
  }
}

/**
 * Extracts the output of a container or command. Without a terminal, the engine sends it in frames.
 *
 * @param framed each frame has an 8-byte header: the stream, three zeros, the length
 */
export function decodeOutput(framed: Buffer): string {
  return Buffer.concat(splitFrames(framed)).toString("utf8");
}

/** The frames' contents. In a log, each is one line, or one part of a long line. */
export function splitFrames(framed: Buffer): readonly Buffer[] {
  const payloads: Buffer[] = [];
  for (let offset = 0; offset + 8 <= framed.length;) {
    const end = offset + 8 + framed.readUInt32BE(offset + 4);
    payloads.push(framed.subarray(offset + 8, end));
    offset = end;
  }
  return payloads;
}
