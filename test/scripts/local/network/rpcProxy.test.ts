import type { Socket } from "node:net";
import { expect, onTestFinished, test } from "vitest";
import { startRpcProxy } from "../../../../scripts/local/network/rpcProxy.ts";
import { serveHttp } from "../../../support/servers.ts";

test("the proxy reuses its connection to the chain, and replaces one that the chain has closed", async () => {
  const sockets = new Set<Socket>();
  let closesOldSockets = false;
  const upstream = await serveHttp(({ socket }, response) => {
    if (closesOldSockets && sockets.has(socket)) return void socket.destroy();
    sockets.add(socket);
    response.end(`connection ${sockets.size}`);
  });
  const proxy = await startRpcProxy({ host: "127.0.0.1", upstream });
  onTestFinished(proxy.close);
  const call = async () => (await fetch(proxy.nodeUrl(1), { method: "POST", body: "{}" })).text();

  expect([await call(), await call()]).toEqual(["connection 1", "connection 1"]);
  closesOldSockets = true;
  expect(await call()).toBe("connection 2");
});
