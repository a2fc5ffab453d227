/**
 * The API that a member offers a workload, over a socket in the workload's own folder: secrets derived for its
 * deployment's name, quotes that identify it, and its own identity. A workload can never reach the guest agent, which
 * would give it the node's own keys.
 *
 * `curl --unix-socket /run/dstack-cluster/member.sock http://member/secrets/database`
 */
import { once } from "node:events";
import { chmod, mkdir, rm } from "node:fs/promises";
import { STATUS_CODES } from "node:http";
import { createServer, type Socket } from "node:net";
import { join } from "node:path";
import type { At } from "../../../framework/service.ts";
import { sortedJson } from "../../../services/typedCall.ts";

export type SocketContext = Pick<
  At<never>,
  "secret" | "formerSecrets" | "quote" | "member" | "chain"
>;
export type Workload = {
  readonly deployment: string;
  readonly replica: string;
  readonly image: string;
  /** A fencing token: higher than that of every earlier replica, so that others can tell which one is newer. */
  readonly fence: number;
};
export type WorkloadSocket = { close(): Promise<void> };

const secretNamePattern = /^[\w.-]{1,64}$/;
const noncePattern = /^([0-9a-f]{2}){0,32}$/;
/** Each quote keeps the machine's quoting enclave busy. */
const concurrentQuotesMax = 2;
/**
 * Limits on connections and calls, so that a workload that calls endlessly cannot keep this node busy. Above the rate
 * limit the socket is closed, so the kernel refuses further connections.
 */
const connectionsMax = 16;
const callsPerSecondMax = 50;
const headBytesMax = 4_096;
const idleTimeoutMs = 60_000;

/** The text that a workload's quote covers, after the prefix that `memberWord` adds. */
export function workloadStatement(
  context: Pick<SocketContext, "member" | "chain">,
  workload: Workload,
  nonce: string,
) {
  const { chainId, contract } = context.chain;
  return sortedJson({ ...workload, chainId, contract, member: context.member, nonce });
}

/** @param folder the only folder of this member that the workload can see */
export async function openWorkloadSocket(
  folder: string,
  context: SocketContext,
  workload: Workload,
): Promise<WorkloadSocket> {
  const handleRequest = createRequestHandler(context, workload);
  const connections = new Set<Socket>();
  let callsThisSecond = 0;
  const server = createServer({ allowHalfOpen: true }, (connection) => {
    callsThisSecond += 1;
    if (callsThisSecond === callsPerSecondMax) server.close();
    if (connections.size === connectionsMax) return void connection.destroy();
    connections.add(connection.once("close", () => connections.delete(connection)));
    serveConnection(connection, handleRequest);
  });
  const path = join(folder, "member.sock");
  async function listen(): Promise<void> {
    await rm(path, { force: true });
    await once(server.listen(path), "listening");
    // The container's user depends on the image, so allow all users. The parent folders' permissions restrict access
    // from outside the container.
    await chmod(path, 0o666);
  }

  await mkdir(folder, { recursive: true });
  await chmod(folder, 0o755);
  await listen();
  let opening: Promise<void> = Promise.resolve();
  const rateLimitTimer = setInterval(() => {
    callsThisSecond = 0;
    if (!server.listening) opening = listen().catch(() => undefined);
  }, 1_000);
  return {
    async close() {
      clearInterval(rateLimitTimer);
      await opening;
      server.close();
      for (const connection of connections) connection.destroy();
    },
  };
}

type RequestHandler = (url: URL) => Promise<object | number>;

function createRequestHandler(context: SocketContext, workload: Workload): RequestHandler {
  let activeQuotes = 0;
  return async (url) => {
    const [, resource = "", resourceName = "", ...extraSegments] = url.pathname.split("/");
    if (extraSegments.length > 0) return 404;
    if (resource === "" && resourceName === "")
      return { ...workload, member: context.member, ...context.chain };
    // The deployment's name comes first and contains no slash, so two different secrets never get the same path.
    if (resource === "secrets" && secretNamePattern.test(resourceName)) {
      const name = `workload/${workload.deployment}/${resourceName}`;
      const [secret, former] = [await context.secret(name), await context.formerSecrets(name)];
      return former.length === 0 ? { secret } : { secret, former };
    }
    if (resource !== "quote" || resourceName !== "") return 404;
    const nonce = url.searchParams.get("nonce") ?? "";
    if (!noncePattern.test(nonce)) return 400;
    if (activeQuotes >= concurrentQuotesMax) return 503;
    activeQuotes += 1;
    try {
      const text = workloadStatement(context, workload, nonce);
      return { ...(await context.quote(text)), text };
    } finally {
      activeQuotes -= 1;
    }
  };
}

/**
 * Handles one request per connection, and uses only its request line. Node.js's HTTP server is not used because it
 * reads ahead: a few megabytes of pipelined requests would keep it busy for minutes.
 */
function serveConnection(connection: Socket, handleRequest: RequestHandler): void {
  let head = "";
  for (const event of ["end", "error", "timeout"]) connection.on(event, () => connection.destroy());
  connection.setTimeout(idleTimeoutMs);
  connection.on("data", (chunk: Buffer) => {
    head += chunk.subarray(0, headBytesMax).toString("latin1");
    const isComplete = head.includes("\r\n\r\n");
    if (!isComplete && head.length < headBytesMax) return;
    connection.pause();
    const [, method, path = ""] = /^([A-Z]+) (\/\S*) HTTP\/1/.exec(head) ?? [];
    const url = URL.parse(`http://member${path}`);
    const dispatch = () => {
      if (!isComplete) return 431;
      if (method === undefined || url === null) return 400;
      return method === "GET" ? handleRequest(url) : 405;
    };
    Promise.try(dispatch).then(
      (result) => writeResponse(connection, result),
      () => writeResponse(connection, 503),
    );
  });
}

const refusals: Readonly<Record<number, string>> = {
  400: "expected /, /secrets/NAME or /quote?nonce=HEX of at most 32 bytes, in lower-case hex digits",
  404: "expected /, /secrets/NAME or /quote?nonce=HEX",
  405: "expected GET",
  431: `expected a request of at most ${headBytesMax} bytes`,
  503: "the member cannot serve that request now: try again",
};

function writeResponse(connection: Socket, result: object | number): void {
  const status = typeof result === "number" ? result : 200;
  const document = typeof result === "number" ? { detail: refusals[result] } : result;
  const body = `${JSON.stringify(document)}\n`;
  const head = [
    `HTTP/1.1 ${status} ${STATUS_CODES[status]}`,
    "content-type: application/json",
    `content-length: ${Buffer.byteLength(body)}`,
    ...(status === 503 ? ["retry-after: 1"] : []),
    "connection: close",
  ];
  connection.end(`${head.join("\r\n")}\r\n\r\n${body}`, () => connection.destroy());
}
