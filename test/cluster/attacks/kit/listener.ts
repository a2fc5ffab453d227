/** An attacker that members connect to: its own port, which answers hello with hello. */
import { createServer, type TLSSocket } from "node:tls";
import { onTestFinished } from "vitest";
import type { Frame } from "../../../../node/src/transport/codec.ts";
import { tlsOptions } from "../../../../node/src/transport/identity.ts";
import { listen } from "../../../../scripts/local/network/peerProxy.ts";
import { type Attacker, type Contract, encodeHello, wrapSocket } from "./attacker.ts";

export type Listener = {
  readonly port: number;
  /** All frames from members, including hellos. */
  told(): readonly Frame[];
};

/** Answers pings, so members keep the connection. Ends with the test. */
export async function listenAs(
  { identity, proof }: Attacker,
  of: Contract,
  onFrame: (frame: Frame) => void = () => {},
): Promise<Listener> {
  const frames: Frame[] = [];
  const sockets = new Set<TLSSocket>();
  const server = createServer(tlsOptions(identity), (socket) => {
    sockets.add(socket);
    const member = wrapSocket(socket, (frame) => {
      frames.push(frame);
      if (frame.kind === "hello") member.say(encodeHello(of, proof));
      if (frame.kind === "ping") member.say({ kind: "pong" });
      onFrame(frame);
    });
  });
  const port = await listen(server, "127.0.0.1");
  onTestFinished(() => {
    for (const socket of sockets) socket.destroy();
    server.close();
  });
  return { port, told: () => frames };
}
