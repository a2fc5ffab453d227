/** The ways around permissions that etcd closed in 3.5.28 to 3.5.36. */
import { expect, onTestFinished, test } from "vitest";
import { base64, client } from "./client.ts";

const [readable, writable, foreign] = ["a", "b", "c"].map(base64);

/** Anna may read one key and write another. The lease 7 holds a third. */
async function createClientForAnna() {
  const etcd = client({}, "anna");
  const setUp = (path: string, body: object) =>
    etcd.ask(`etcdserverpb.${path}`, body, { caller: "root" });
  for (const name of ["root", "anna"]) {
    await setUp("Auth/UserAdd", { name, options: { no_password: true } });
    await setUp("Auth/RoleAdd", { name });
    await setUp("Auth/UserGrantRole", { user: name, role: name });
  }
  for (const perm of [{ key: readable }, { key: writable, permType: "WRITE" }])
    await setUp("Auth/RoleGrantPermission", { name: "anna", perm });
  await setUp("Lease/LeaseGrant", { ID: 7, TTL: 600 });
  await setUp("KV/Put", { key: foreign, lease: 7 });
  await setUp("Auth/AuthEnable", {});
  return { ...etcd, setUp };
}

test.each([
  { request_range: { key: foreign } },
  { request_put: { key: writable, prev_kv: true } },
  { request_put: { key: writable, lease: 7 } },
  { request_delete_range: { key: writable, prev_kv: true } },
])("%j needs its permission in a nested transaction too", async (op) => {
  const { ask } = await createClientForAnna();
  const nest = (inner: object) =>
    ask("etcdserverpb.KV/Txn", { success: [{ request_txn: { success: [inner] } }] });
  await nest({ request_put: { key: writable } });
  await expect(nest(op)).rejects.toThrow("permission denied");
});

test("permissions apply while an alarm is raised", async () => {
  const { ask, setUp } = await createClientForAnna();
  await setUp("Maintenance/Alarm", { action: "ACTIVATE", alarm: "NOSPACE", memberID: 1 });
  for (const [path, body] of [
    ["KV/DeleteRange", { key: foreign }],
    ["Lease/LeaseRevoke", { ID: 7 }],
    ["Auth/AuthDisable", {}],
  ] as const)
    await expect(ask(`etcdserverpb.${path}`, body)).rejects.toThrow("permission denied");
});

test("the permission for one key allows no watch from that key on", async () => {
  const { listen } = await createClientForAnna();
  const stop = new AbortController();
  onTestFinished(() => stop.abort());
  const create_request = { key: readable, range_end: base64("\0") };
  const response = await new Promise((resolve, reject) => {
    listen("etcdserverpb.Watch/Watch", { create_request }, stop.signal, (result) => {
      resolve(result);
      return true;
    }).catch(reject);
  });
  expect(response).toMatchObject({ cancel_reason: expect.stringContaining("permission denied") });
});
