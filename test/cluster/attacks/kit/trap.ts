/** An unrelated service on the network, which no member should contact. */
import { createServer, type Socket } from "node:net";
import { onTestFinished } from "vitest";
import { listen } from "../../../../scripts/local/network/peerProxy.ts";

export type Trap = {
  /** host:port */
  readonly endpoint: string;
  /** All received bytes, one buffer for each connection with any. */
  calls(): readonly Buffer[];
};

/** Understands nothing, and closes each connection. Ends with the test. */
export async function setTrap(): Promise<Trap> {
  const calls = new Map<Socket, Buffer[]>();
  const server = createServer((socket) => {
    const call: Buffer[] = [];
    calls.set(socket, call);
    socket.on("data", (chunk: Buffer) => {
      call.push(chunk);
      socket.end("HTTP/1.1 400 Bad Request\r\n\r\n");
    });
    socket.on("error", () => undefined);
  });
  const port = await listen(server, "127.0.0.1");
  onTestFinished(() => {
    for (const socket of calls.keys()) socket.destroy();
    server.close();
  });
  return {
    endpoint: `127.0.0.1:${port}`,
    calls: () => [...calls.values()].flatMap((call) => (call[0] ? [Buffer.concat(call)] : [])),
  };
}
