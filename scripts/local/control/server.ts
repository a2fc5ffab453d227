/**
 * The socket on which a running cluster accepts requests for membership changes and faults. Only the user who started the cluster can open it.
 */
import { chmod, rm } from "node:fs/promises";
import { createServer, type Socket } from "node:net";
import { describeError } from "../../lib/failure.ts";
import type { Faults } from "../clusterType.ts";
import type { ChangeOptions, Changes } from "../members/changes.ts";
import { type ChangeRequest, type ChangeResponse, parseRequest } from "./messages.ts";

/** The handlers that execute the requests. */
export type RequestHandlers = { readonly changes: Changes; readonly faults: Faults };

export type Control = {
  /** Stops accepting requests. Resolves once every waiting client has received the result of its change. */
  close(): Promise<void>;
};

const requestBytesMax = 4_096;
const requestTimeoutMs = 5_000;

/**
 * Listens at `path`, replacing any socket file that a killed `start` process left there.
 *
 * @throws Error if it cannot listen
 */
export async function openControl(path: string, handlers: RequestHandlers): Promise<Control> {
  await rm(path, { force: true });
  const connections = new Map<Socket, Promise<void>>();
  const server = createServer((socket) => {
    const served = serve(socket, handlers).finally(() => connections.delete(socket));
    connections.set(socket, served);
  });
  await new Promise<void>((resolve, reject) => {
    server.once("error", reject);
    server.listen(path, resolve);
  });
  await chmod(path, 0o600);
  return {
    async close() {
      server.close();
      await Promise.all(connections.values());
    },
  };
}

async function serve(socket: Socket, handlers: RequestHandlers): Promise<void> {
  // A client that disconnects misses the response. Its change continues, and the next client may send a request.
  const disconnected = new AbortController();
  socket.on("error", () => undefined);
  socket.once("close", () => disconnected.abort());
  const respond = (response: ChangeResponse) => {
    if (socket.writable) socket.write(`${JSON.stringify(response)}\n`);
  };
  const line = await readFirstLine(socket);
  if (line !== null) respond(await handleRequest(line, handlers, respond, disconnected.signal));
  socket.end();
}

async function handleRequest(
  line: string,
  handlers: RequestHandlers,
  respond: (response: ChangeResponse) => void,
  abandoned: AbortSignal,
): Promise<ChangeResponse> {
  const request = parseRequest(line);
  if (typeof request === "string") return { kind: "failed", reason: request };
  try {
    const onProgress = (text: string) => respond({ kind: "progress", text });
    if (request.kind === "join" || request.kind === "leave") {
      const number = await changeMembership(handlers.changes, request, { onProgress, abandoned });
      respond({ kind: "changed", number });
    } else if (request.kind === "notes") {
      for (const note of handlers.faults.listLabels()) respond({ kind: "note", ...note });
    } else {
      onProgress(await handlers.faults.execute(request));
    }
    return { kind: "done" };
  } catch (error) {
    return { kind: "failed", reason: describeError(error) };
  }
}

async function changeMembership(
  changes: Changes,
  request: Extract<ChangeRequest, { readonly kind: "join" | "leave" }>,
  options: ChangeOptions,
): Promise<number> {
  const { timeoutMs } = request;
  if (request.kind === "join") return changes.join({ ...options, timeoutMs });
  await changes.leave(request.number, { ...options, timeoutMs, forget: request.forget });
  return request.number;
}

/** @returns `null` if no line came in time, or it was too long */
function readFirstLine(socket: Socket): Promise<string | null> {
  return new Promise((resolve) => {
    let text = "";
    const finish = (line: string | null) => {
      socket.setTimeout(0);
      socket.removeAllListeners("data");
      socket.resume();
      resolve(line);
    };
    socket.setEncoding("utf8");
    socket.setTimeout(requestTimeoutMs, () => finish(null));
    socket.once("close", () => finish(null));
    socket.on("data", (chunk) => {
      text += chunk;
      const end = text.indexOf("\n");
      if (end >= 0) finish(text.slice(0, end));
      else if (text.length > requestBytesMax) finish(null);
    });
  });
}
