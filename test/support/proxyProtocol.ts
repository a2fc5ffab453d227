/** Connections like those of a proxy that speaks the PROXY protocol. */
import { once } from "node:events";
import { connect, type Socket } from "node:net";
import { onTestFinished } from "vitest";

export function formatProxyHeader(client: string): string {
  const addresses = client.includes(":") ? `TCP6 ${client} ::1` : `TCP4 ${client} 127.0.0.1`;
  return `PROXY ${addresses} 50000 443\r\n`;
}

/** Connects to a port of this machine in the name of `client`. The connection ends with the test. */
export async function connectForClient(port: number, client: string): Promise<Socket> {
  const socket = connect(port, "127.0.0.1").on("error", () => undefined);
  onTestFinished(() => void socket.destroy());
  await once(socket, "connect");
  await new Promise((resolve) => socket.write(formatProxyHeader(client), resolve));
  return socket;
}
