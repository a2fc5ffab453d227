import { Etcd3 } from "etcd3";
import { mnemonicToAccount } from "viem/accounts";
import { expect, test } from "vitest";
import { hashPassword } from "../../../node/src/http/etcd/passwords.ts";
import { useCluster } from "../../support/cluster.ts";

const base64 = (text: string) => Buffer.from(text).toString("base64");
const secret = "correct horse battery staple";
const ROOT_PASSWORD = await hashPassword("of the measured text");
const cluster = useCluster({ nodeEnvironment: { ROOT_PASSWORD, CHECKPOINT_MS: "500" } });
const urlAt = (position: number) => cluster.nodes[position]?.url ?? "";

async function call(path: string, body: object, token = "", position = 0) {
  const response = await fetch(`${urlAt(position)}/v3/${path}`, {
    method: "POST",
    headers: { authorization: token },
    body: JSON.stringify(body),
  });
  return { status: response.status, text: await response.text() };
}

async function authenticate(name: string, password: string, position = 0): Promise<string> {
  const { status, text } = await call("auth/authenticate", { name, password }, "", position);
  expect(status, text).toBe(200);
  return (JSON.parse(text) as { token: string }).token;
}

test("users have no permissions until root grants them, and anonymous clients never have any", async () => {
  const key = base64("secrets/db");
  expect(await call("kv/range", { key })).toMatchObject({ status: 400 });
  expect((await call("auth/authenticate", { name: "root", password: "guess" })).status).toBe(400);

  const root = await authenticate("root", "of the measured text");
  // The token is valid at every member from the start.
  for (const position of [1, 2]) {
    expect((await call("kv/range", { key }, root, position)).status).toBe(200);
  }
  const asRoot = async (path: string, body: object) =>
    expect((await call(path, body, root)).text).toContain("header");
  await asRoot("kv/put", { key, value: base64(secret) });
  await asRoot("auth/role/add", { name: "app" });
  const perm = { permType: "READWRITE", key: base64("app/"), range_end: base64("app0") };
  await asRoot("auth/role/grant", { name: "app", perm });
  await asRoot("auth/user/add", { name: "ada", password: "lovelace" });
  await asRoot("auth/user/grant", { user: "ada", role: "app" });
  expect((await call("auth/disable", {}, root)).text).toContain(
    "ROOT_PASSWORD keeps permissions on",
  );
  await asRoot("auth/enable", {});
  // The password from the measured text is only for the beginning.
  const shared = await authenticate("root", "of the measured text", 1);
  const changed = { name: "root", password: "of the store" };
  expect((await call("auth/user/changepw", changed, shared, 2)).status).toBe(200);
  // A node that lags accepts the old tokens until it has caught up.
  for (const oldToken of [shared, root]) {
    const fetchStatus = async () => (await call("kv/range", { key }, oldToken)).status;
    await expect.poll(fetchStatus).toBe(401);
  }
});

test("the contract's owner signs in as root at every member with only its wallet", async () => {
  // The first account of every development chain, which deployed the contract.
  const owner = mnemonicToAccount("test test test test test test test test test test test junk");
  const login = async (body: object) => {
    const headers = { "content-type": "application/json" };
    const init = { method: "POST", headers, body: JSON.stringify(body) };
    return (await (await fetch(`${urlAt(1)}/login`, init)).json()) as Record<string, string>;
  };
  const { message = "" } = await login({ address: owner.address });
  const { token } = await login({ message, signature: await owner.signMessage({ message }) });
  expect((await call("auth/user/list", {}, token, 2)).text).toContain('"users":["ada","root"]');
});

test("no request bypasses a missing permission", async () => {
  const ada = await authenticate("ada", "lovelace", 1);
  const key = base64("secrets/db");
  const own = base64("app/a");
  const range = { request_range: { key } };
  const attempts: readonly (readonly [path: string, body: object])[] = [
    ["kv/range", { key }],
    ["kv/range", { key: base64("a"), range_end: base64("z") }],
    ["kv/range", { key, serializable: true, count_only: true }],
    ["kv/put", { key, value: own }],
    ["kv/deleterange", { key, prev_kv: true }],
    ["kv/txn", { success: [range] }],
    ["kv/txn", { failure: [range] }],
    [
      "kv/txn",
      { success: [{ request_txn: { failure: [{ request_txn: { success: [range] } }] } }] },
    ],
    ["kv/txn", { compare: [{ key, target: "VALUE", value: base64(secret) }] }],
    ["kv/txn", { success: [{ request_txn: { compare: [{ key, target: "VERSION" }] } }] }],
    ["kv/compaction", { revision: "2" }],
    ["auth/user/list", {}],
    ["auth/user/grant", { user: "ada", role: "root" }],
    ["auth/role/get", { role: "other" }],
    ["maintenance/alarm", { action: "ACTIVATE", alarm: "NOSPACE" }],
  ];
  for (const [path, body] of attempts) {
    // Not at the member that issued the token.
    const { status, text } = await call(path, body, ada, 2);
    expect(`${status} ${text}`, JSON.stringify([path, body])).toMatch(/^403 .*permission denied/);
    expect((await call(path, body, "", 2)).status, `${path} by nobody`).toBe(400);
  }
  expect((await call("kv/put", { key: own, value: own, prev_kv: true }, ada, 2)).status).toBe(200);
  expect((await call("kv/range", { key: own }, `${ada}x`)).status).toBe(401);
});

test("a user that is not root may list the alarms, which `etcdctl endpoint health` needs", async () => {
  const ada = await authenticate("ada", "lovelace", 1);
  expect((await call("maintenance/alarm", { action: "GET" }, ada, 2)).status).toBe(200);
  expect((await call("maintenance/alarm", { action: "GET" }, "", 2)).status).toBe(400);
});

test("lease renewal and the member list work without a valid token", async () => {
  const ada = await authenticate("ada", "lovelace", 1);
  expect((await call("lease/grant", { ID: "7", TTL: "600" }, ada)).status).toBe(200);
  for (const token of ["", `${ada}x`]) {
    expect((await call("lease/keepalive", { ID: "7" }, token, 2)).text).toContain('"TTL":"600"');
    expect((await call("cluster/member/list", {}, token)).text).toContain(urlAt(2));
    expect((await call("lease/leases", {}, token)).status).not.toBe(200);
  }
});

test("neither the log nor a receipt reveals a key or its value to a user who may not read it", async () => {
  const get = async (path: string, token = "") => {
    const response = await fetch(`${urlAt(1)}${path}`, { headers: { authorization: token } });
    return { status: response.status, text: await response.text() };
  };
  const root = await authenticate("root", "of the store", 1);
  const log = (token?: string) => get("/log?from=1&limit=1000", token);
  expect((await log()).text).not.toContain("secrets/db");
  expect((await log()).text).not.toContain(secret);
  expect((await log(await authenticate("ada", "lovelace", 1))).text).not.toContain(secret);
  expect((await log(root)).text).toContain(secret);
  // Nobody sees the cluster's own secrets: password hashes, and the key that signs tokens.
  expect((await log(root)).text).not.toContain("scrypt");

  const entries = (
    JSON.parse((await log(root)).text) as { entries: { index: number; content: unknown }[] }
  ).entries;
  const written = entries.find(({ content }) => JSON.stringify(content).includes("secrets/db"));
  const receipt = (token?: string) => get(`/receipts/${written?.index}`, token);
  await expect.poll(async () => (await receipt(root)).status).toBe(200);
  const hex = Buffer.from(secret).toString("hex");
  expect((await receipt()).status).toBe(401);
  expect((await receipt(root)).text).toContain(hex);

  // The author of a request is visible only to those who may see the value.
  const ada = await authenticate("ada", "lovelace", 1);
  await call("kv/put", { key: base64("app/by"), value: base64("her") }, ada);
  const authors = async (token?: string) =>
    new Set((await log(token)).text.match(/(?<="author":")[^"]+/g));
  await expect.poll(() => authors(ada)).toEqual(new Set(["ada"]));
  expect(await authors(root)).toContain("root");
  expect(await authors()).toEqual(new Set());

  expect((await get("/counter")).status).toBe(401);
  expect((await get("/counter", await authenticate("ada", "lovelace", 1))).status).toBe(403);
  expect((await get("/counter", root)).status).toBe(200);
  expect((await fetch(`${urlAt(0)}/increment`, { method: "POST" })).status).toBe(401);
});

test("a watch ends when its permission is revoked, and a client authenticates with only its password", async () => {
  const hosts = [0, 1, 2].map(urlAt);
  const auth = { username: "ada", password: "lovelace" };
  const ada = new Etcd3({ hosts, auth });
  const root = new Etcd3({ hosts, auth: { username: "root", password: "of the store" } });
  try {
    const watcher = await ada.watch().prefix("app/").create();
    const seen: string[] = [];
    watcher.on("put", ({ value }) => seen.push(value.toString()));
    await ada.put("app/b").value("1");
    await expect.poll(() => seen).toEqual(["1"]);
    await root.user("ada").removeRole("app");
    await root.put("app/b").value("2");
    await expect(ada.get("app/b").string()).rejects.toThrow("permission denied");
    expect(seen).toEqual(["1"]);
  } finally {
    ada.close();
    root.close();
  }
});
