/** Real clients behind `app --namespace`, in the production shape. */
import { execFile } from "node:child_process";
import { once } from "node:events";
import { connect as connectHttp2 } from "node:http2";
import { connect } from "node:net";
import { join } from "node:path";
import { promisify } from "node:util";
import { Etcd3 } from "etcd3";
import { beforeAll, expect, onTestFinished, test, vi } from "vitest";
import { createClient } from "../../../node/client/index.ts";
import { createRpcEndpoint } from "../../../node/src/chain/endpoints/rpc.ts";
import { timePut } from "../../../scripts/lab/bench/anchored/put.ts";
import { call } from "../../../scripts/lab/bench/gateway.ts";
import { useCluster } from "../../support/cluster.ts";
import { patienceMs } from "../../support/patience.ts";
import { findPython } from "../../support/python.ts";
import { expectHiddenFromRoot } from "./unchanged/sidecars.ts";

// With the default period of checkpoints, anchored calls have to ask for their own.
const cluster = useCluster({
  production: true,
  nodeEnvironment: { ANCHOR_EVERY_MS: "3600000", CHECKPOINT_MS: "5000" },
});
let url = "";

beforeAll(async () => {
  ({ url } = await cluster.startSidecar({ number: 1, app: "shop", roles: [] }));
});

async function etcdctl(...args: readonly string[]): Promise<string> {
  const { PATH } = process.env;
  const env = { PATH, ETCDCTL_API: "3", ETCDCTL_ENDPOINTS: url };
  const timeouts = ["dial", "command"].map((name) => `--${name}-timeout=${patienceMs}ms`);
  return (await promisify(execFile)("etcdctl", [...timeouts, ...args], { env })).stdout;
}

const ask = (path: string, body: object) => call(url, path, body, patienceMs);

test("gRPC and JSON clients with any login share the app's keys, and root finds none", async () => {
  const etcd = new Etcd3({ hosts: url, auth: { username: "any", password: "thing" } });
  onTestFinished(() => etcd.close());
  const seen: string[] = [];
  const watcher = await etcd.watch().prefix("/").create();
  watcher.on("put", ({ key }) => seen.push(key.toString()));
  await etcdctl("--user", "root:wrong", "put", "/first", "1");
  await ask("kv/put", { key: btoa("/second"), value: btoa("2") });
  expect(await etcdctl("put", "/second", "3", "--prev-kv")).toBe("OK\n/second\n2\n");
  expect(await etcd.getAll().strings()).toEqual({ "/first": "1", "/second": "3" });
  await expect.poll(() => seen).toEqual(["/first", "/second", "/second"]);
  await expectHiddenFromRoot(cluster);
});

test("the member list leads gRPC, JSON and the client library back to the sidecar", async () => {
  const { members } = JSON.parse(await etcdctl("member", "list", "-w", "json"));
  const listed = Array(3).fill({ clientURLs: [url] });
  expect(members).toMatchObject(listed);
  expect(await ask("cluster/member/list", {})).toMatchObject({ members: listed });
  expect((await fetch(`${url}/members`)).headers.has("x-through-connect")).toBe(true);
});

test("the metadata `anchored` of a gRPC client is confirmed for each key call, and refused for others", async () => {
  const program = join(import.meta.dirname, "anchoredClient.py");
  const { stdout } = await promisify(execFile)(findPython(), [program, new URL(url).port]);
  expect(JSON.parse(stdout)).toEqual({
    puts: Array(100).fill("OK 0"),
    range: "OK 0",
    txn: "OK 0",
    delete: "OK 0",
    unknownLease: "NOT_FOUND 0",
    grant: "INVALID_ARGUMENT None",
  });
});

function callAnchored(method: "put" | "range" | "txn", body: object): Promise<unknown> {
  const store = createClient({ members: [url] }).service();
  return store.call(`POST /v3/kv/${method}`, { body, anchored: 0 });
}

test("the client gets a confirmation for a failed compare and for an error", async () => {
  const key = btoa("missing");
  const compare = [{ key, target: "VALUE", value: key }];
  expect(await callAnchored("txn", { compare })).not.toHaveProperty("succeeded", true);
  await expect(callAnchored("put", { key, lease: 7 })).rejects.toMatchObject({
    name: "RefusedError",
    code: "grpc.5",
  });
});

test("a call that is held to the member's limit keeps its connection, and delays no other", async () => {
  const rpc = createRpcEndpoint(cluster.rpcUrl, 0, patienceMs);
  const session = connectHttp2(url);
  onTestFinished(() => session.destroy());
  await rpc.call("evm_setAutomine", [false]);
  const key = btoa("json");
  const held = [timePut(session, "grpc", { anchored: "0" }), callAnchored("put", { key })];
  const outcomes = Promise.allSettled(held);

  async function callPlainly(): Promise<string> {
    const store = createClient({ members: [url] }).service();
    await expect
      .poll(() => store.call("POST /v3/kv/range", { body: { key } }))
      .toHaveProperty("kvs");
    await timePut(session, "plain");
    return "plain";
  }
  expect(await Promise.race([...held, callPlainly()])).toBe("plain");
  expect(await outcomes).toMatchObject([
    { reason: { message: expect.stringContaining("no anchor has confirmed") } },
    { reason: { name: "UnconfirmedError", code: "grpc.4", outcome: "indefinite" } },
  ]);

  await rpc.call("evm_setAutomine", [true]);
  await rpc.call("evm_mine", []);
  await timePut(session, "grpc", { anchored: "0" });
  expect(await callAnchored("range", { key })).toMatchObject({ kvs: [{ version: "1" }] });
});

/** One connection through the sidecar, and the position of the member that it leads to. */
async function openConnection() {
  const socket = connect(Number(new URL(url).port), "127.0.0.1");
  onTestFinished(() => void socket.destroy());
  let received = "";
  socket.on("data", (bytes) => {
    received += bytes;
  });
  socket.write("GET /status HTTP/1.1\r\nhost: 127.0.0.1\r\n\r\n");
  const findName = () => /"node":\{"name":"node(\d)"/.exec(received)?.[1] ?? expect.fail(received);
  return { socket, position: Number(await vi.waitFor(findName, patienceMs)) - 1 };
}

test("a deletion that waited at a frozen member does not remove what was written since", async () => {
  const key = btoa("/lock");
  const { socket, position } = await openConnection();
  await cluster.kill(position, "SIGSTOP");
  const body = JSON.stringify({ key });
  socket.write(
    `POST /v3/kv/deleterange HTTP/1.1\r\nhost: 127.0.0.1\r\ncontent-length: ${body.length}\r\n\r\n${body}`,
  );
  // The sidecar closes the connections of a member that does not respond.
  await once(socket, "close");
  // The member may have been the leader.
  await expect.poll(() => ask("kv/put", { key })).toHaveProperty("header");
  await cluster.kill(position, "SIGCONT");
  await cluster.waitUntilServing(patienceMs);
  expect(await ask("kv/range", { key })).toHaveProperty("kvs");
});
