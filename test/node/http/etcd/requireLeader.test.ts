/** Calls with the metadata `hasleader`, over real sockets. The expected responses are those of etcd. */
import { once } from "node:events";
import { connect, type IncomingHttpHeaders } from "node:http2";
import { expect, onTestFinished, test } from "vitest";
import { frameMessage } from "../../../../node/src/http/etcd/messages.ts";
import { create } from "../../../../node/src/stateMachine/etcd/message.ts";
import * as schema from "../../../../node/src/stateMachine/etcd/schema.ts";
import { encode } from "../../../../node/src/stateMachine/etcd/wire.ts";
import { toBytes } from "../../../../node/src/store/bytes.ts";
import { host, start } from "../wire.ts";

const message = "etcdserver: no leader";
const grpcFailure = { "grpc-status": "14", "grpc-message": message };
const streamFailure = {
  error: { grpc_code: 14, http_code: 503, message, http_status: "Service Unavailable" },
};
const key = toBytes("k");
const create_request = create(schema.watchCreateRequest, { key });
const watch = encode(schema.watchRequest, create(schema.watchRequest, { create_request }));
const range = encode(schema.rangeRequest, create(schema.rangeRequest, { key }));
const jsonWatch = { create_request: { key: btoa(key) } };

async function startMember() {
  const leader = { isLost: false };
  const { server } = await start({ isLeaderLost: () => leader.isLost });
  const url = `http://${host}:${server.port}`;
  const session = connect(url);
  onTestFinished(() => session.destroy());
  return {
    leader,
    grpc(path: string, request: Uint8Array, hasleader = "true") {
      const headers = { ":method": "POST", "content-type": "application/grpc", hasleader };
      const stream = session.request({ ...headers, ":path": `/etcdserverpb.${path}` });
      const status = new Promise<IncomingHttpHeaders>((resolve) => {
        stream.on("trailers", resolve).on("response", (head) => {
          if ("grpc-status" in head) resolve(head);
        });
      });
      stream.on("error", () => undefined).resume();
      return { stream: stream.end(frameMessage(request)), status };
    },
    post(path: string, body: object, hasleader = "true") {
      const headers = { "Grpc-Metadata-hasleader": hasleader };
      return fetch(`${url}/v3/${path}`, { method: "POST", headers, body: JSON.stringify(body) });
    },
  };
}

test("a gRPC watch that requires a leader ends when the leader is lost, and other watches continue", async () => {
  const { leader, grpc, post } = await startMember();
  const [required, other] = [grpc("Watch/Watch", watch), grpc("Watch/Watch", watch, "false")];
  await Promise.all([once(required.stream, "data"), once(other.stream, "data")]);
  leader.isLost = true;
  expect(await required.status).toMatchObject(grpcFailure);
  const event = once(other.stream, "data");
  await post("kv/put", { key: btoa(key), value: btoa("later") }, "false");
  expect(String(await event)).toContain("later");
});

test("a JSON watch that requires a leader ends when the leader is lost", async () => {
  const { leader, post } = await startMember();
  const response = await post("watch", jsonWatch);
  leader.isLost = true;
  const lines = (await response.text()).trim().split("\n");
  expect(lines.map((line) => JSON.parse(line))).toMatchObject([
    { result: { created: true } },
    streamFailure,
  ]);
});

test("new calls that require a leader are refused while the leader is lost", async () => {
  const { leader, grpc, post } = await startMember();
  leader.isLost = true;
  expect(await grpc("KV/Range", range).status).toMatchObject(grpcFailure);
  expect(await grpc("Watch/Watch", watch).status).toMatchObject(grpcFailure);
  const [read, watched] = [
    await post("kv/range", { key: btoa(key) }),
    await post("watch", jsonWatch),
  ];
  expect([read.status, await read.json()]).toEqual([503, { error: message, message, code: 14 }]);
  expect([watched.status, await watched.json()]).toEqual([503, streamFailure]);
  expect(await grpc("KV/Range", range, "false").status).toMatchObject({ "grpc-status": "0" });
  leader.isLost = false;
  expect(await grpc("KV/Range", range).status).toMatchObject({ "grpc-status": "0" });
});
