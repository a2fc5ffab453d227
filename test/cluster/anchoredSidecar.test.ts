/** Anchored calls through a real sidecar, by gRPC and with the client library. */
import { connect } from "node:http2";
import { beforeAll, expect, onTestFinished, test } from "vitest";
import { createClient } from "../../node/client/index.ts";
import { createRpcEndpoint } from "../../node/src/chain/endpoints/rpc.ts";
import { timePut } from "../../scripts/lab/bench/anchored/put.ts";
import { useCluster } from "../support/cluster.ts";
import { patienceMs } from "../support/patience.ts";

const cluster = useCluster({
  tls: true,
  production: true,
  nodeEnvironment: { ANCHOR_EVERY_MS: "3600000" },
});
let url = "";

beforeAll(async () => {
  ({ url } = await cluster.startSidecar({ number: 1, app: "shop", roles: [] }));
});

function callAnchored(method: "put" | "range" | "txn", body: object): Promise<unknown> {
  const store = createClient({ members: [url], timeoutMs: patienceMs }).service();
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
  const session = connect(url);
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
