/** One call at a time on a gRPC connection, as a promise. It reads the status, and so why a call failed. */
import {
  decodeHeaders,
  findHeader,
  type Header,
  newTable,
} from "../../../../../node/src/http/http2/hpack.ts";
import { openGrpc } from "./connection.ts";
import { prefixBytes, withPrefix } from "./frames.ts";

export type Channel = {
  /** @returns the response's message. @throws CallError */
  call(message: Uint8Array): Promise<Buffer>;
  isOpen(): boolean;
  close(): void;
};

export class CallError extends Error {
  override readonly name = "CallError";
  /** gRPC's status code. */
  readonly status: number;

  constructor(status: number, message: string) {
    super(message);
    this.status = status;
  }
}

export const statuses = { deadlineExceeded: 4, unavailable: 14 } as const;

/** @param silenceMsMax the connection is closed if nothing is sent or received for this long */
export function openChannel(url: URL, path: string, silenceMsMax = 60_000): Channel {
  const headerTable = newTable();
  let headers: Header[] = [];
  const { socket, call, isOpen, close } = openGrpc(url, path, (block) =>
    headers.push(...(decodeHeaders(headerTable, block) ?? [])),
  );
  socket.setTimeout(silenceMsMax, () =>
    socket.destroy(new Error(`no response for ${silenceMsMax} ms`)),
  );

  function findError(): CallError | null {
    const status = findHeader(headers, "grpc-status");
    if (status === "0") return null;
    if (status === undefined) {
      const reason = isOpen() ? "the call ended without a status" : "the connection was closed";
      return new CallError(statuses.unavailable, socket.errored?.message ?? reason);
    }
    const message = decodeURIComponent(findHeader(headers, "grpc-message") ?? `status ${status}`);
    return new CallError(Number(status), message);
  }

  return {
    call: (message) =>
      new Promise((resolve, reject) => {
        headers = [];
        call(withPrefix(message), (chunks) => {
          const error = findError();
          if (error === null) resolve(Buffer.concat(chunks).subarray(prefixBytes));
          else reject(error);
        });
      }),
    isOpen,
    close,
  };
}
