import { expect, test, vi } from "vitest";
import { withAnchor } from "../../../../../node/src/http/etcd/anchored/withAnchor.ts";
import { calls } from "../../../../../node/src/http/etcd/api.ts";
import { fromJson } from "../../../../../node/src/http/etcd/json.ts";
import { CallError } from "../../../../../node/src/runtime/calls/calls.ts";
import type { NodeApi } from "../../../../../node/src/runtime/nodeApi.ts";
import { EtcdError } from "../../../../../node/src/stateMachine/etcd/errors.ts";

const key = btoa("key");

test.for([
  ["Put", { key }, new CallError({ code: "leader.lost" }, "lost")],
  ["DeleteRange", { key }, new CallError({ code: "commit.timeout", waitedMs: 1 }, "late")],
  ["Txn", { success: [{ request_put: { key } }] }, new EtcdError("anchorUnavailable")],
] as const)(
  "%s is bound to the log, and is never confirmed while it may still be committed",
  async ([name, json, error]) => {
    const anchored = { beforeWrite: vi.fn(), confirm: vi.fn() };
    const executeRequest = vi.fn().mockRejectedValue(error);
    const store = { executeRequest, read: async () => undefined };
    const service = { store, admitAnchoredCall: async () => anchored } as unknown as NodeApi;
    const options = { recoveriesMax: 0, count: vi.fn(), onReserved: vi.fn(), onConfirmed: vi.fn() };
    const method = withAnchor(calls[`etcdserverpb.KV/${name}`] ?? expect.unreachable(), options);
    const { signal } = new AbortController();
    const call = { service, caller: "members/app", address: "", signal };
    await expect(method.run(call, fromJson(method.request, json))).rejects.toMatchObject({
      kind: "anchorUnconfirmed",
    });
    expect(executeRequest).toHaveBeenCalledWith(expect.anything(), signal, anchored.beforeWrite);
    expect(options.onConfirmed).not.toHaveBeenCalled();
    expect(options.count).toHaveBeenCalledWith("anchored_calls_total", { outcome: "unconfirmed" });
  },
);

const large = { kvs: [{ key, value: btoa("x".repeat(5 * 2 ** 20)) }] };
const stopping = new CallError({ code: "node.unavailable", reason: "stopping" }, "stopping");

test.for([
  ["Range", { key }, large],
  ["Txn", { success: [{ request_range: { key } }] }, { responses: [{ response_range: large }] }],
] as const)(
  "a %s that only reads is refused without an anchor, if it fails or is too large",
  async ([name, json, response]) => {
    const anchored = { beforeWrite: vi.fn(), confirm: vi.fn() };
    const store = { read: async () => undefined };
    const service = { store, admitAnchoredCall: async () => anchored } as unknown as NodeApi;
    const options = { recoveriesMax: 0, count: vi.fn(), onReserved: vi.fn(), onConfirmed: vi.fn() };
    const plain = calls[`etcdserverpb.KV/${name}`] ?? expect.unreachable();
    const run = vi.fn().mockRejectedValueOnce(stopping);
    run.mockResolvedValueOnce(fromJson(plain.response, response));
    const { signal } = new AbortController();
    const call = { service, caller: "members/app", address: "", signal };
    const read = () =>
      withAnchor({ ...plain, run }, options).run(call, fromJson(plain.request, json));
    await expect(read()).rejects.toBe(stopping);
    await expect(read()).rejects.toMatchObject({ kind: "anchorExhausted" });
    expect(anchored.confirm).not.toHaveBeenCalled();
  },
);
