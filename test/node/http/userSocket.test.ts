/** Every caller on a user's socket is that user, in every protocol, and nowhere else. */
import { once } from "node:events";
import { request } from "node:http";
import { connect as connectHttp2 } from "node:http2";
import { connect } from "node:net";
import { join } from "node:path";
import { expect, test } from "vitest";
import { readResponseBody, waitForResponse } from "../../../node/src/lib/httpResponse.ts";
import { temporaryFolder } from "../../support/folders.ts";
import { loneStore } from "../../support/loneStore.ts";
import { host, start } from "./wire.ts";

const user = `${"a1".repeat(20)}/${"c0".repeat(32)}`;

async function open() {
  const contractRoles = (name: string) => (name === user ? ["nothing"] : []);
  const { server } = await start({ store: loneStore({ rootPassword: "", contractRoles }) });
  const socketPath = join(temporaryFolder(), "etcd.sock");
  return { port: server.port, socketPath, close: await server.serveAs(user, socketPath) };
}

async function post(target: object, path: string, body: string): Promise<string> {
  const headers = { "content-type": "application/json" };
  const outgoing = request({ ...target, path, headers, method: "POST", agent: false }).end(body);
  return (await readResponseBody(await waitForResponse(outgoing), 65_536)).toString();
}

test("HTTP/1.1 callers are the socket's user, and callers on the port are not", async () => {
  const { port, socketPath } = await open();
  const range = ["/v3/kv/range", '{"key": "YQ=="}'] as const;
  expect(await post({ socketPath }, ...range)).toContain("permission denied");
  expect(await post({ host, port }, ...range)).toContain("user name is empty");
  const { token } = JSON.parse(await post({ socketPath }, "/login", "{}")) as { token: string };
  const claims = JSON.parse(Buffer.from(token.split(".")[0] ?? "", "base64url").toString());
  expect(claims).toEqual([user, expect.toSatisfy((endsMs) => endsMs > 0), expect.any(String)]);
});

test("gRPC callers are the socket's user, until the socket is closed", async () => {
  const { socketPath, close } = await open();
  const session = connectHttp2("http://member", { createConnection: () => connect(socketPath) });
  const closed = new Promise((resolve) => session.on("error", resolve).on("close", resolve));
  const head = { ":method": "POST", ":path": "/etcdserverpb.KV/Range" };
  const stream = session.request({ ...head, "content-type": "application/grpc" });
  // The key "a".
  stream.end(Buffer.from("00000000030a0161", "hex")).resume();
  const [refusal] = (await once(stream, "response")) as [Record<string, string>];
  expect(decodeURIComponent(refusal["grpc-message"] ?? "")).toBe("etcdserver: permission denied");
  close();
  await closed;
  await expect(post({ socketPath }, "/login", "{}")).rejects.toThrow("ENOENT");
});
