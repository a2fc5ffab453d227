/**
 * Plants marked private keys and rows. Then it calls every route and every method of etcd's API, as each kind of outsider,
 * and looks for the mark in all that comes back.
 */
import { spawn } from "node:child_process";
import { once } from "node:events";
import { readFileSync } from "node:fs";
import { request as requestHttp } from "node:http";
import { request as requestHttps } from "node:https";
import { join, resolve } from "node:path";
import { mnemonicToAccount } from "viem/accounts";
import { afterAll, beforeAll, expect, test, vi } from "vitest";
import { calls } from "../../node/src/http/etcd/api.ts";
import { paths } from "../../node/src/http/etcd/gatewayPaths.ts";
import { streams } from "../../node/src/http/etcd/streams.ts";
import { waitForResponse } from "../../node/src/lib/httpResponse.ts";
import { useCluster } from "../support/cluster.ts";
import { program, runCli } from "../support/commandLine.ts";
import { temporaryFolder } from "../support/folders.ts";
import { patienceMs } from "../support/patience.ts";

/** No outsider's request contains it, so no response can be an echo. */
const mark = "Zq7-private-mark";
const lease = "4242";
/** A client's key that is written last. A watch that has delivered it has delivered all earlier changes. */
const lastKey = "dstack-cluster/last";

type Caller = { readonly url: string; readonly token?: string };
type App = Caller & { readonly prefix: string };

const sidecars: ReturnType<typeof spawn>[] = [];
afterAll(() => {
  for (const sidecar of sidecars) sidecar.kill();
});
const cluster = useCluster({
  tls: true,
  nodeEnvironment: {
    SERVICES: resolve("test/cluster/programs/safe.ts"),
    LOG_LEVEL: "debug",
    CHECKPOINT_MS: "500",
  },
});
const member = (): Caller => ({ url: cluster.nodes[0]?.url ?? "" });
let bot: App;
let otherApp: App;
let planted: unknown;

beforeAll(async () => {
  [bot, otherApp] = await Promise.all([startApp("bot"), startApp("other")]);
  await post(member(), "/v3/auth/user/add", { name: "root", password: "secret" });
  await post(member(), "/v3/auth/user/grant", { user: "root", role: "root" });
  await post(member(), "/v3/auth/enable", {});
  const root = await signInAsRoot();
  const put = (key: string, leaseId = "0") =>
    post(bot, "/v3/kv/put", { key: btoa(bot.prefix + key), value: btoa(mark), lease: leaseId });
  await post(bot, "/v3/lease/grant", { ID: lease, TTL: 3_600 });
  await put("guessed");
  await put(`${mark}-name`);
  await put(`${mark}-deleted`);
  await post(bot, "/v3/kv/deleterange", { key: btoa(`${bot.prefix}${mark}-deleted`) });
  await put(`election/${mark}`, lease);
  const item = { id: `${mark}-id`, content: mark };
  const headers = { "idempotency-key": mark };
  expect(await send(member(), "POST", "/safe/items", { body: item, headers })).toContain(mark);
  await post(root, "/v3/kv/put", { key: btoa(lastKey) });
  planted = await readPlanted();
  expect(planted).toMatchObject({ kvs: { length: 3 }, rows: { count: 1 }, lease: { length: 1 } });
});

test("the search finds the mark in each encoding in which the app itself gets it", async () => {
  const range = await send(bot, "POST", "/v3/kv/range", { body: below(bot.prefix) });
  expect(findMark(range)).not.toBeNull();
  for (const start of ["", "a", "ab"]) expect(findMark(btoa(start + mark))).not.toBeNull();
  expect(findMark(Buffer.from(mark).toString("hex"))).not.toBeNull();
  const renewed = await send(bot, "POST", "/v3/lease/keepalive", { body: { ID: lease } });
  expect(renewed).toContain('"TTL":"3600"');
});

test.each<[string, () => Caller | Promise<Caller>]>([
  ["a caller without a login", member],
  ["another app", () => otherApp],
  ["the contract's owner", signInAsOwner],
  ["root", signInAsRoot],
])("%s finds no mark and changes nothing", async (_name, signIn) => {
  const caller = await signIn();
  const requests = [...(await listRoutes()), ...(await listLogRequests()), ...listEtcdRequests()];
  for (const { method, path, body } of requests) {
    const text = await send(caller, method, path, { body });
    expect(findMark(text), `${method} ${path}`).toBeNull();
  }
  const renewal = await send(caller, "POST", "/v3/lease/keepalive", { body: { ID: lease } });
  expect(renewal).toContain("permission denied");
  expect(await readPlanted()).toEqual(planted);
});

test("a backup, a snapshot, saved keys and the members' logs have no mark", async () => {
  const folder = temporaryFolder();
  const access = ["--data-dir", cluster.layout.dataDir, "--user", "root"];
  const run = (...args: string[]) => runCli([...args, ...access], { ETCDCTL_PASSWORD: "secret" });
  const [backup, keys] = [join(folder, "backup"), join(folder, "keys")];
  const [{ stdout }] = await Promise.all([
    run("backup", backup),
    run("store", "save", keys, "--prefix", "dstack-cluster/"),
  ]);
  expect(stdout).toContain("is sealed");
  expect(stdout).not.toContain("WARNING");
  const pieces = await send(await signInAsRoot(), "POST", "/v3/maintenance/snapshot", { body: {} });
  const snapshot = [...pieces.matchAll(/"blob":"([^"]*)"/g)].map(([, blob = ""]) => atob(blob));
  const files = [backup, keys].map((file) => readFileSync(file, "latin1"));
  expect([snapshot.join(""), files[0]]).toEqual(Array(2).fill(expect.stringContaining(lastKey)));
  const logs = cluster.nodes.map(({ logFile }) => readFileSync(logFile, "latin1"));
  expect(logs.join()).toContain("the message is withheld");
  for (const text of [snapshot.join(""), ...files, ...logs]) expect(findMark(text)).toBeNull();
});

test("turning permissions off opens nothing", async () => {
  await post(await signInAsRoot(), "/v3/auth/disable", {});
  for (const { method, path, body } of listEtcdRequests())
    expect(findMark(await send(member(), method, path, { body })), path).toBeNull();
  // The app's certificate is revoked, and its sidecar gets another.
  expect(await vi.waitFor(readPlanted, patienceMs)).toEqual(planted);
});

type Request = { readonly method: string; readonly path: string; readonly body?: object };

async function listRoutes(): Promise<readonly Request[]> {
  const { endpoints } = JSON.parse(await send(member(), "GET", "/")) as { endpoints: Request[] };
  expect(endpoints.length).toBeGreaterThan(100);
  const key = encodeURIComponent(`${bot.prefix}guessed`);
  return [
    ...endpoints
      // This would put a load on the cluster. It returns only figures.
      .filter(({ path }) => !/benchmarks?\/start$/.test(path))
      .map(({ method, path }) => ({
        method,
        path: path.replaceAll(/\{\w+\}/g, "1"),
        ...(method !== "GET" && { body: {} }),
      })),
    { method: "GET", path: `/proof?key=${key}` },
    { method: "GET", path: "/health?verbose" },
  ];
}

/** The whole log, and the receipt of each entry that has private writes. */
async function listLogRequests(): Promise<readonly Request[]> {
  const page = { method: "GET", path: "/log?from=1&limit=1000" };
  const { entries } = JSON.parse(await send(member(), "GET", page.path)) as {
    entries: { index: number }[];
  };
  const receipts = entries
    .filter((entry) => JSON.stringify(entry).includes('"private/'))
    .map(({ index }) => ({ method: "GET", path: `/receipts/${index}` }));
  expect(receipts.length).toBeGreaterThan(5);
  const root = await signInAsRoot();
  const readLast = () => send(root, "GET", receipts.at(-1)?.path ?? "");
  await expect.poll(readLast, { timeout: patienceMs }).toContain('"entry"');
  return [page, ...receipts];
}

/** Each method gets all that an outsider can guess: a key's name, the prefixes above it, and the lease. */
function listEtcdRequests(): readonly Request[] {
  // RangeStream has no JSON route: rangeStream.test.ts tries it on private keys.
  expect(new Set([...Object.values(paths), "etcdserverpb.KV/RangeStream"])).toEqual(
    new Set(Object.keys({ ...calls, ...streams }).filter((name) => !name.startsWith("grpc."))),
  );
  const key = btoa(`${bot.prefix}guessed`);
  const privateRanges = [{ key }, below(bot.prefix), below("dstack-cluster/.private/")];
  const ranges = [...privateRanges, below("dstack-cluster/")];
  const names = [`${bot.prefix}election`, "dstack-cluster"].map((name) => ({ name: btoa(name) }));
  const leader = { ...names[0], key, rev: "1", lease };
  const beforeLast = { key: btoa("dstack-cluster/"), range_end: btoa("dstack-cluster/a") };
  const bodies: Readonly<Record<string, readonly object[]>> = {
    Range: [...ranges, { key: "AA==", range_end: "AA==" }],
    Put: [
      { key, prev_kv: true },
      { key: btoa("public"), lease },
    ],
    DeleteRange: [...privateRanges, beforeLast].map((range) => ({ ...range, prev_kv: true })),
    Txn: ranges.map((range) => ({
      compare: [{ ...range, target: "VERSION", result: "GREATER" }],
      success: [{ request_range: range }, { request_put: { key: btoa("public") } }],
    })),
    Watch: ranges.map((range) => ({
      create_request: { ...range, start_revision: 1, prev_kv: true },
    })),
    LeaseRevoke: [{ ID: lease }],
    LeaseGrant: [{ ID: lease, TTL: 2 }],
    LeaseKeepAlive: [{ ID: lease }],
    LeaseTimeToLive: [{ ID: lease, keys: true }],
    Unlock: [{ key }],
    Proclaim: [{ leader }],
    Resign: [{ leader }],
    ...Object.fromEntries(["Lock", "Campaign", "Leader", "Observe"].map((name) => [name, names])),
    // The last test does this.
    AuthDisable: [],
  };
  return Object.entries(paths).flatMap(([path, name]) =>
    (bodies[name.split("/")[1] ?? ""] ?? [{}]).map((body) => ({
      method: "POST",
      path: `/v3/${path}`,
      body,
    })),
  );
}

function below(prefix: string) {
  return { key: btoa(prefix), range_end: btoa(`${prefix.slice(0, -1)}0`) };
}

/** @returns the mark with its surroundings, in clear, hex or base64; null if the text has none */
function findMark(text: string): string | null {
  // The first and last characters of base64 also depend on the bytes around the mark.
  const inBase64 = ["", " ", "  "].map((start) => btoa(start + mark).slice(4, -4));
  const found = [mark, Buffer.from(mark).toString("hex"), ...inBase64]
    .map((form) => text.indexOf(form))
    .find((index) => index >= 0);
  return found === undefined ? null : text.slice(Math.max(0, found - 200), found + 200);
}

async function readPlanted() {
  const { kvs } = await post(bot, "/v3/kv/range", below(bot.prefix));
  const { keys } = await post(bot, "/v3/lease/timetolive", { ID: lease, keys: true });
  return { kvs, lease: keys, rows: JSON.parse(await send(member(), "GET", "/safe/digest")) };
}

async function startApp(name: string): Promise<App> {
  const args = ["app", name, "--role", "private", "--data-dir", cluster.layout.dataDir, "--json"];
  const sidecar = spawn(process.execPath, [program, ...args]);
  sidecars.push(sidecar);
  const [output] = await once(sidecar.stdout, "data");
  const { url } = JSON.parse(String(output)) as Caller;
  const { prefix } = JSON.parse(await send({ url }, "GET", "/@cluster/private")) as App;
  return { url, prefix };
}

async function signInAsRoot(): Promise<Caller> {
  const credentials = { name: "root", password: "secret" };
  const { token } = await post(member(), "/v3/auth/authenticate", credentials);
  return { ...member(), token: String(token) };
}

/** The first account of every development chain has deployed the contract. */
async function signInAsOwner(): Promise<Caller> {
  const owner = mnemonicToAccount("test test test test test test test test test test test junk");
  const message = String((await post(member(), "/login", { address: owner.address })).message);
  const signature = await owner.signMessage({ message });
  const { token } = await post(member(), "/login", { message, signature });
  const caller = { ...member(), token: String(token) };
  await post(caller, "/v3/auth/user/list", {});
  return caller;
}

/** For calls that must succeed. */
async function post(caller: Caller, path: string, body: object) {
  const text = await send(caller, "POST", path, { body });
  expect(text, path).not.toMatch(/"code":/);
  return JSON.parse(text) as { readonly [Field in "kvs" | "keys" | "token" | "message"]?: unknown };
}

/** @returns the response's body; of an endless one, as much as shows the present state */
async function send(
  { url, token = "" }: Caller,
  method: string,
  path: string,
  { body, headers }: { readonly body?: object | undefined; readonly headers?: object } = {},
): Promise<string> {
  const outgoing = (url.startsWith("https:") ? requestHttps : requestHttp)(url + path, {
    method,
    headers: {
      "content-type": "application/json",
      ...(token && { authorization: token }),
      ...headers,
    },
    rejectUnauthorized: false,
    signal: AbortSignal.timeout(patienceMs),
  });
  const text = body && JSON.stringify(body);
  if (text !== undefined) outgoing.setHeader("content-length", text.length);
  const response = await waitForResponse(outgoing.end(text));
  const isEventStream = response.headers["content-type"]?.includes("event-stream") === true;
  let received = "";
  for await (const chunk of response.setEncoding("latin1")) {
    received += chunk;
    const isWatchDone = received.includes(btoa(lastKey)) || received.includes('"canceled":true');
    if (isEventStream || (path === "/v3/watch" && isWatchDone)) break;
  }
  return received;
}
