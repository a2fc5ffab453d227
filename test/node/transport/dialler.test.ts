/** Addresses that accept no connection, or none at first. */
import { spawn } from "node:child_process";
import { once } from "node:events";
import { connect, createServer, type Socket } from "node:net";
import { expect, onTestFinished, test } from "vitest";
import { listenLocally } from "../../support/servers.ts";
import { alice, bob, eventually, startPeer } from "./support.ts";

const listening = `
  const server = require("node:net").createServer();
  server.listen({ port: 0, host: "127.0.0.1", backlog: 1 }, () => console.log(server.address().port));
`;

/** A stopped process whose queue of waiting connections is full. */
async function startStoppedListener(): Promise<number> {
  const process = spawn(globalThis.process.execPath, ["--eval", listening]);
  const sockets: Socket[] = [];
  onTestFinished(() => {
    for (const socket of sockets) socket.destroy();
    process.kill("SIGKILL");
  });
  const [line] = (await once(process.stdout, "data")) as [Buffer];
  const port = Number(line.toString());
  process.kill("SIGSTOP");
  // A connection that has to wait can only be recognised by not being connected at once, like the others.
  for (let waits = true; waits;) {
    const socket = connect({ port, host: "127.0.0.1" }).on("error", () => undefined);
    sockets.push(socket);
    waits = await Promise.race([
      once(socket, "connect").then(() => true),
      // If a connection was made while this process did not run, that event comes first.
      new Promise<boolean>((resolve) => setTimeout(() => setImmediate(resolve, false), 300)),
    ]);
  }
  return port;
}

test.runIf(process.platform === "linux")(
  "a dial that gets no connection times out and is retried",
  async () => {
    const port = await startStoppedListener();
    const a = await startPeer(alice, { limits: { connectMs: 50, helloMs: 600_000 } });
    a.peers.setRoster([{ member: bob, peerEndpoint: `127.0.0.1:${port}` }]);
    await eventually(() => a.lines.length > 0);
    expect(a.lines[0]?.fields).toMatchObject({ reason: "no connection within 50 ms" });
  },
);

test("a dial that gets no TLS handshake times out", async () => {
  const taken: Socket[] = [];
  const server = createServer((socket) => void taken.push(socket));
  onTestFinished(() => {
    for (const socket of taken) socket.destroy();
  });
  const port = await listenLocally(server);
  const a = await startPeer(alice, { limits: { connectMs: 600_000, helloMs: 50 } });
  a.peers.setRoster([{ member: bob, peerEndpoint: `127.0.0.1:${port}` }]);
  await eventually(() => taken.length > 1);
  expect(a.lines[0]?.fields).toMatchObject({ reason: "no TLS handshake within 50 ms" });
});
