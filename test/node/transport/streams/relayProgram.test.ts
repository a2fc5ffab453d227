/** The relay's program as a process, between the sockets of two members. */
import { spawn } from "node:child_process";
import { once } from "node:events";
import { expect, onTestFinished, test } from "vitest";
import {
  openRelayEntrance,
  relayProgramPath,
  sendToRelay,
} from "../../../../node/src/transport/streams/relaySockets.ts";
import { buildReservationMs, findBasePort } from "../../../../scripts/clusterAccess/ports.ts";
import { temporaryFolder } from "../../../support/folders.ts";
import { patienceMs } from "../../../support/patience.ts";
import { bob } from "../support.ts";
import { connectClient, echo, readAll, serve, startPair } from "./support.ts";

async function startRelay(): Promise<string> {
  const folder = temporaryFolder();
  const relay = spawn(process.execPath, [relayProgramPath], { cwd: folder, stdio: "ignore" });
  const closed = once(relay, "close");
  onTestFinished(async () => {
    relay.kill();
    await closed;
  });
  const isListening = () =>
    sendToRelay(folder, "listen", patienceMs).then((socket) => socket.destroy().destroyed);
  await expect.poll(isListening).toBe(true);
  return folder;
}

test("relays carry a connection to another member, pass on a reset, and close ports that are withdrawn", async () => {
  const [{ a, b }, folder, port] = await Promise.all([
    startPair(),
    startRelay(),
    findBasePort(1, buildReservationMs),
  ]);
  const ports: Record<string, number> = {
    echo: await serve(echo),
    reset: await serve((socket) => socket.once("data", () => socket.resetAndDestroy()).resume()),
  };
  b.streams.offer("db", (name) => {
    const targetPort = ports[name];
    return targetPort ? { host: "127.0.0.1", port: targetPort, relayFolder: folder } : null;
  });
  let target = "echo";
  const entrance = await openRelayEntrance(a.streams.passEnd, {
    folder,
    name: "db",
    routes: (asked) => (asked === port ? [{ member: bob, target }] : []),
  });
  onTestFinished(entrance.close);
  await entrance.listenOn([port]);

  const text = "0123456789".repeat(100_000);
  expect((await readAll(connectClient(port).end(text))) === text).toBe(true);
  for (target of ["reset", "unknown"]) {
    const client = connectClient(port);
    if (target === "reset") client.write("question");
    expect(await readAll(client), target).toBe("<ECONNRESET>");
  }
  await entrance.listenOn([]);
  expect(await readAll(connectClient(port))).toBe("<ECONNREFUSED>");
});
