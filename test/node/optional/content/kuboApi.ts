/** The part of a Kubo node's RPC API that nodes use. It answers like js-ipfs 0.18. */
import { createServer, type ServerResponse } from "node:http";
import type { AddressInfo } from "node:net";
import { buffer } from "node:stream/consumers";
import { computeCid } from "../../../../node/src/services/cid.ts";

export type KuboApi = {
  readonly url: string;
  /** The stored files, by CID. Tests may change them. */
  readonly pinned: Map<string, Uint8Array>;
  readonly asked: string[];
  close(): Promise<void>;
};

/** @param port 0 for any free port */
export async function startKuboApi(port = 0): Promise<KuboApi> {
  const pinned = new Map<string, Uint8Array>();
  const asked: string[] = [];

  async function handleCommand(
    command: string,
    query: URLSearchParams,
    body: Response,
  ): Promise<RpcResult> {
    const cid = query.get("arg") ?? "";
    const held = pinned.get(cid);
    if (command === "add") {
      const file = (await body.formData()).get("file") as File;
      const bytes = new Uint8Array(await file.arrayBuffer());
      const Hash = await computeCid(bytes);
      pinned.set(Hash, bytes);
      return [200, `${JSON.stringify({ Name: file.name, Hash, Size: bytes.length })}\n`];
    }
    if (held === undefined) return errorResult(`path '${cid}' is not pinned`);
    if (command === "pin/ls")
      return [200, JSON.stringify({ Keys: { [cid]: { Type: "recursive" } } })];
    if (command === "pin/rm") {
      pinned.delete(cid);
      return [200, JSON.stringify({ Pins: [cid] })];
    }
    const [from, length] = [Number(query.get("offset")), Number(query.get("length"))];
    if (from > 0 && from >= held.length) {
      return errorResult("Failed to cat file: Offset must be less than the file size");
    }
    return [200, held.subarray(from, from + length)];
  }

  const server = createServer(async (request, response) => {
    const { pathname, searchParams } = new URL(request.url ?? "", "http://kubo");
    const command = pathname.replace("/api/v0/", "");
    asked.push(`${command} ${searchParams}`);
    const headers = { "content-type": request.headers["content-type"] ?? "" };
    const body = new Response(await buffer(request), { headers });
    end(
      response,
      request.method === "POST" ? await handleCommand(command, searchParams, body) : [405, ""],
    );
  });
  await new Promise<void>((resolve) => server.listen(port, "127.0.0.1", resolve));
  return {
    pinned,
    asked,
    url: `http://127.0.0.1:${(server.address() as AddressInfo).port}`,
    close: () =>
      new Promise((resolve) => {
        server.close(() => resolve());
        server.closeAllConnections();
      }),
  };
}

type RpcResult = readonly [status: number, body: string | Uint8Array];

const errorResult = (Message: string): RpcResult => [
  500,
  JSON.stringify({ Message, Code: 0, Type: "error" }),
];

function end(response: ServerResponse, [status, body]: RpcResult): void {
  response.writeHead(status).end(body);
}
