/**
 * The API that a workload has at its member, over a socket in its own folder: secrets for its deployment's name, quotes
 * that identify it, and its own identity. It never reaches the guest agent, which would give it the node's own keys.
 *
 * `curl --unix-socket /run/dstack-cluster/member.sock http://member/secrets/database`
 */
import { once } from "node:events";
import { chmod, rm } from "node:fs/promises";
import { STATUS_CODES } from "node:http";
import { createServer, type Socket } from "node:net";
import { join } from "node:path";
import { makeFolder } from "../../../folder.ts";
import type { At } from "../../../framework/service.ts";
import { sortedJson } from "../../typedCall.ts";

export type SocketContext = Pick<At<never>, "secret" | "quote" | "member" | "chain">;
export type Workload = {
  readonly deployment: string;
  readonly replica: string;
  readonly image: string;
  /** A fencing token: higher than that of every earlier replica, so that others can tell which one is newer. */
  readonly fence: number;
};
export type WorkloadSocket = { close(): Promise<void> };

const name = /^[\w.-]{1,64}$/;
const noncePattern = /^([0-9a-f]{2}){0,32}$/;
/** Each quote keeps the machine's quoting enclave busy. */
const concurrentQuotesMax = 2;
/** The kernel refuses more. Otherwise a workload that calls without end would keep this node busy. */
const callersMax = 16;
const callsPerSecondMax = 50;
const headBytesMax = 4_096;
const silenceMsMax = 60_000;

/** The text that a workload's quote covers, besides `memberWord`. */
export function workloadStatement(
  at: Pick<SocketContext, "member" | "chain">,
  workload: Workload,
  nonce: string,
) {
  const { chainId, contract } = at.chain;
  return sortedJson({ ...workload, chainId, contract, member: at.member, nonce });
}

/** @param folder all that the workload sees of this member */
export async function openWorkloadSocket(
  folder: string,
  at: SocketContext,
  workload: Workload,
): Promise<WorkloadSocket> {
  const handleRequest = createRequestHandler(at, workload);
  const callers = new Set<Socket>();
  let calls = 0;
  const server = createServer({ allowHalfOpen: true }, (caller) => {
    calls += 1;
    if (calls === callsPerSecondMax) server.close();
    if (callers.size === callersMax) return void caller.destroy();
    callers.add(caller.once("close", () => callers.delete(caller)));
    serveConnection(caller, handleRequest);
  });
  const path = join(folder, "member.sock");
  async function listen(): Promise<void> {
    await rm(path, { force: true });
    await once(server.listen(path), "listening");
    // The container's user depends on the image. The folders above decide who else has access.
    await chmod(path, 0o666);
  }

  await makeFolder(folder);
  await chmod(folder, 0o755);
  await listen();
  let opening: Promise<void> = Promise.resolve();
  const everySecond = setInterval(() => {
    calls = 0;
    if (!server.listening) opening = listen().catch(() => undefined);
  }, 1_000);
  return {
    async close() {
      clearInterval(everySecond);
      await opening;
      server.close();
      for (const caller of callers) caller.destroy();
    },
  };
}

type RequestHandler = (url: URL) => Promise<object | number>;

function createRequestHandler(at: SocketContext, workload: Workload): RequestHandler {
  let quotes = 0;
  return async (url) => {
    const [, what = "", which = "", ...more] = url.pathname.split("/");
    if (more.length > 0) return 404;
    if (what === "" && which === "") return { ...workload, member: at.member, ...at.chain };
    // The deployment's name comes first and has no slash, so no two names make the same path.
    if (what === "secrets" && name.test(which)) {
      return { secret: await at.secret(`workload/${workload.deployment}/${which}`) };
    }
    if (what !== "quote" || which !== "") return 404;
    const nonce = url.searchParams.get("nonce") ?? "";
    if (!noncePattern.test(nonce)) return 400;
    if (quotes >= concurrentQuotesMax) return 503;
    quotes += 1;
    try {
      const text = workloadStatement(at, workload, nonce);
      return { ...(await at.quote(text)), text };
    } finally {
      quotes -= 1;
    }
  };
}

/**
 * Handles one request a connection, of which only the first line counts. Node's own server reads ahead: some megabytes
 * of requests that do not wait for their responses would keep it busy for minutes.
 */
function serveConnection(caller: Socket, handleRequest: RequestHandler): void {
  let head = "";
  for (const event of ["end", "error", "timeout"]) caller.on(event, () => caller.destroy());
  caller.setTimeout(silenceMsMax);
  caller.on("data", (chunk) => {
    head += chunk.subarray(0, headBytesMax).toString("latin1");
    const isComplete = head.includes("\r\n\r\n");
    if (!isComplete && head.length < headBytesMax) return;
    caller.pause();
    const [, method, path = ""] = /^([A-Z]+) (\/\S*) HTTP\/1/.exec(head) ?? [];
    const url = URL.parse(`http://member${path}`);
    const dispatch = () => {
      if (!isComplete) return 431;
      if (method === undefined || url === null) return 400;
      return method === "GET" ? handleRequest(url) : 405;
    };
    new Promise<object | number>((resolve) => resolve(dispatch())).then(
      (result) => writeResponse(caller, result),
      () => writeResponse(caller, 503),
    );
  });
}

const refusals: Readonly<Record<number, string>> = {
  400: "expected /, /secrets/NAME or /quote?nonce=HEX of at most 32 bytes, in lower-case hex digits",
  404: "expected /, /secrets/NAME or /quote?nonce=HEX",
  405: "expected GET",
  431: `expected a request of at most ${headBytesMax} bytes`,
  503: "the member cannot answer that now: ask again",
};

function writeResponse(caller: Socket, result: object | number): void {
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
  caller.end(`${head.join("\r\n")}\r\n\r\n${body}`, () => caller.destroy());
}
