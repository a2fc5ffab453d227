/** The header `Anchored` at whole nodes. Each test decides when the chain mines an anchor, and what it shows. */
import { Agent } from "node:https";
import { expect, onTestFinished, test, vi } from "vitest";
import { unreachable } from "../../../../node/src/chain/errors.ts";
import { hashPassword } from "../../../../node/src/http/etcd/passwords.ts";
import { toAnyVersionUser } from "../../../../node/src/stateMachine/etcd/anyVersion.ts";
import { findAppPrefix } from "../../../../node/src/stateMachine/etcd/rights.ts";
import { admit } from "../../../../scripts/clusterAccess/admit.ts";
import { controlAnchors } from "./anchors.ts";
import { type Response, toPut } from "./request.ts";
import {
  createTestBed,
  startOwnSimulator,
  type TestNode,
  until,
  useSimulator,
  type Variables,
} from "./testBed.ts";

const simulator = await useSimulator();
const defaults = {
  TLS: "attested",
  ROOT_PASSWORD: await hashPassword("secret"),
  ANCHOR_EVERY_MS: "2592000000",
  CHECKPOINT_MS: "3600000",
};
const confirmed = { status: 200, anchored: "0" };

async function startCluster(size: number, given: Variables = {}) {
  const bed = createTestBed(simulator, size);
  const { contract, openChain } = controlAnchors(bed);
  const variables = { ...defaults, ...given };
  const nodes = await bed.serveAll(variables, () => ({ openChain }));
  const [leader = expect.unreachable(), follower = leader] = nodes;

  async function startApp(appId = "a1".repeat(20)) {
    const user = toAnyVersionUser(appId);
    bed.chain.workloads = [...bed.chain.workloads, { user, role: "private" }];
    bed.chain.mine();
    const { sockets } = await startOwnSimulator({ args: ["--app-id", appId, "--device", "other"] });
    const { endpoint, contractAddress } = leader.config;
    const { certificate: cert, key } = await until(
      () => admit(new URL(endpoint), { agent: sockets[0], contract: contractAddress }),
      250,
    );
    const post = (node: TestNode, path: string, body: object, anchored: string | null = "0") =>
      node.request(`POST ${path}`, body, {
        cert,
        key,
        headers: anchored === null ? {} : { anchored },
      });
    const entry = (value = "", name = "key") => toPut(`${findAppPrefix(user)}${name}`, value);
    const put = (node: TestNode, value: string, anchored?: string | null) =>
      post(node, "/v3/kv/put", entry(value), anchored);
    for (const node of nodes)
      await until(async () => expect((await put(node, "first", null)).status).toBe(200));
    const readPlain = async () =>
      (await post(follower, "/v3/kv/range", { key: entry().key }, null)).text;
    return { post, entry, put, readPlain };
  }

  return {
    bed,
    contract,
    leader,
    follower,
    startApp,
    app: await startApp(),
    restart: () => leader.stop().then(() => bed.serve(variables, { adapters: { openChain } })),
  };
}

async function logInAsRoot(node: TestNode) {
  const credentials = { name: "root", password: "secret" };
  const login = await node.request("POST /v3/auth/authenticate", credentials);
  return { authorization: (login.body as { token: string }).token };
}

function expectError(response: Response, status: number, text: string): void {
  expect(response).toMatchObject({ status, text: expect.stringContaining(text) });
  expect(response.anchored).toBeUndefined();
}

test("every outcome waits for an anchor, which calls share, while other calls go on", async () => {
  const { contract, leader, follower, app } = await startCluster(3);
  const block = Promise.withResolvers<void>();
  contract.beforeMining = () => block.promise;
  const { key } = app.entry();
  const others = [
    app.post(follower, "/v3/kv/range", { key, serializable: true }),
    app.post(follower, "/v3/kv/txn", {
      compare: [{ key, target: "VERSION", version: 999 }],
      success: [{ request_put: { key } }],
    }),
    app.post(leader, "/v3/kv/deleterange", { key: app.entry("", "absent").key }, "7"),
    app.post(follower, "/v3/kv/put", { key, lease: 5 }),
  ];
  const puts = Array.from({ length: 30 }, (_, n) => app.put(n % 2 ? leader : follower, "new"));
  await until(async () => expect(await app.readPlain()).toContain('"version":"33"'));
  await until(() => expect(contract.sentCount).toBe(1));
  expect((await app.put(follower, "plain", null)).status).toBe(200);
  expect(await Promise.race([...others, ...puts, "waiting"])).toBe("waiting");

  block.resolve();
  for (const put of puts) expect(await put).toMatchObject(confirmed);
  expect(await Promise.all(others)).toMatchObject([
    { ...confirmed, body: { count: "1" } },
    { ...confirmed, text: expect.not.stringContaining("succeeded") },
    { status: 200, anchored: "7" },
    { status: 404, anchored: "0" },
  ]);
  expect(contract.sentCount).toBeLessThanOrEqual(3);
});

test("a call outlasts a failed transaction, and a leader that stops with its anchor unmined", async () => {
  const { contract, leader, follower, app } = await startCluster(3);
  contract.beforeMining = async () => {
    if (contract.sentCount === 1) throw unreachable("it is down");
    if (contract.sentCount === 2) await new Promise(() => undefined);
  };
  const put = app.put(follower, "new");
  await until(() => expect(contract.sentCount).toBe(2));
  await leader.stop();
  expect(await put).toMatchObject(confirmed);
  expect(await app.readPlain()).toContain('"version":"4"');
});

test("a call takes one anchor, although snapshots pass it before its block is mined", async () => {
  const { contract, leader, app } = await startCluster(1, { SNAPSHOT_EVERY: "100" });
  const headers = await logInAsRoot(leader);
  // The call's 60 s must not depend on the machine's speed.
  const setTimer = setTimeout;
  const timers = vi
    .spyOn(globalThis, "setTimeout")
    .mockImplementation((run, ms, ...args) => setTimer(run, ms === 60_000 ? 600_000 : ms, ...args));
  onTestFinished(() => timers.mockRestore());
  const block = Promise.withResolvers<void>();
  contract.beforeMining = () => block.promise;
  const put = app.put(leader, "new");
  await until(() => expect(contract.sentCount).toBe(1));
  const { lastIndex } = await leader.status();
  const agent = new Agent({ keepAlive: true, maxSockets: 50 });
  onTestFinished(() => agent.destroy());
  const write = () => leader.request("POST /v3/kv/put", toPut("other"), { agent, headers });
  // A snapshot keeps the last 5,000 entries.
  for (let firstIndex = 0; firstIndex <= (lastIndex ?? expect.unreachable());) {
    const writes = await Promise.all(Array.from({ length: 500 }, write));
    expect(writes.find(({ status }) => status !== 200)).toBeUndefined();
    const page = await leader.request("GET /log?limit=1", undefined, { headers });
    expect(page.status).toBe(200);
    ({ firstIndex } = page.body as { firstIndex: number });
  }
  block.resolve();
  expect(await put).toMatchObject(confirmed);
  expect(contract.sentCount).toBe(1);
});

test("an anchor that the chain drops is sent again once the wallet can pay, and the metric shows the wait", async () => {
  const { bed, contract, leader, app } = await startCluster(1);
  const readOverdue = async () =>
    /^dstack_cluster_anchor_overdue_seconds (.+)$/m.exec(
      (await leader.request("GET /metrics")).text,
    )?.[1];
  expect(await app.put(leader, "new")).toMatchObject(confirmed);
  const { anchor } = contract.shown;
  await until(async () => expect((await leader.status()).anchor?.index).toBe(anchor?.index));
  contract.beforeMining = () => Promise.reject(unreachable("the wallet is empty"));
  contract.shown = {};
  await until(() => expect(contract.sentCount).toBe(2));
  await until(async () => expect(Number(await readOverdue())).toBeGreaterThan(0));
  expect(
    leader.lines.filter(({ sentence }) => sentence.includes("dropped an anchor")),
  ).toMatchObject([{ level: "warn" }]);
  contract.beforeMining = async () => null;
  bed.setClockSpeed(100);
  await until(() => expect(contract.shown).toEqual({ anchor }));
  await until(async () => expect(await readOverdue()).toBe("0"));
});

test("an app's anchor that the chain drops before the leader has read it is sent again", async () => {
  const { bed, contract, leader, app } = await startCluster(1, { CHAIN_POLL_MS: "5000" });
  expect(await app.put(leader, "new")).toMatchObject(confirmed);
  const { anchor } = contract.shown;
  contract.shown = {};
  bed.setClockSpeed(20);
  await until(() => expect(contract.shown).toEqual({ anchor }));
});

test.for([
  ["a change of leader", 3],
  ["a restart", 1],
] as const)("an app's anchor that the chain drops during %s is replaced", async ([, size]) => {
  const { bed, contract, leader, app, restart } = await startCluster(size);
  // The members that stay must never read the anchor.
  for (const member of bed.chain.ledger().roster.members.slice(1)) bed.chain.blind.add(member.id);
  expect(await app.put(leader, "new")).toMatchObject(confirmed);
  const { index } = contract.shown.anchor ?? expect.unreachable();
  // Only the old leader is cut off, because its successor may send an anchor before it has stopped.
  const { wallet } = (await leader.status()).node;
  contract.beforeMining = async (sender) => {
    if (sender === wallet) throw unreachable("it is down");
  };
  contract.shown = {};
  bed.chain.blind.clear();
  await leader.stop();
  contract.beforeMining = async () => null;
  if (size === 1) await restart();
  await until(() => expect(contract.shown.anchor?.index).toBeGreaterThan(index));
});

test("a restart does not postpone an anchor that is overdue", async () => {
  const { bed, contract, leader, restart } = await startCluster(1);
  await leader.stop();
  bed.stepClock(Number(defaults.ANCHOR_EVERY_MS));
  bed.setClockSpeed(1);
  await restart();
  await until(() => expect(contract.sentCount).toBe(1));
});

test("a call that cannot be anchored is refused before it runs", async () => {
  const { contract, leader, app } = await startCluster(1);
  for (const value of ["", "true", "-1", "00", "1.0", "256", "0, 0"])
    expectError(await app.put(leader, "new", value), 400, "from 0 to 255");
  for (const path of ["/v3/lease/grant", "/v3/watch", "/v3/kv/compaction", "/increment"])
    expectError(await app.post(leader, path, {}), 400, "only on a range");
  const headers = { "grpc-metadata-anchored": "0" };
  for (const path of ["/status", "/version", "/livez"])
    expectError(
      await leader.request(`GET ${path}`, undefined, { headers }),
      400,
      "only on a range",
    );
  expectError(
    await leader.request("POST /v3/kv/put", app.entry(), { headers }),
    403,
    "only an app",
  );
  contract.canPay = false;
  expectError(await app.put(leader, "new"), 429, "reserve for elections");
  contract.anchorsOneLog = null;
  expectError(await app.put(leader, "new"), 503, "cannot read the contract");
  contract.anchorsOneLog = false;
  expectError(await app.put(leader, "new"), 400, "revision 4");
  expect(await app.readPlain()).toContain('"version":"1"');
  expect(contract.sentCount).toBe(0);
});

test.for([
  ["ANCHOR_EVERY_MS", ""],
  ["APP_ANCHORS_PER_DAY", "0"],
] as const)("a cluster with %s=%s refuses the header", async ([name, value]) => {
  const { leader, app } = await startCluster(1, { [name]: value });
  expectError(await app.put(leader, "new"), 400, name);
});

test("neither a response that is too large nor an anchor with another root reveals anything", async () => {
  const { contract, leader, app } = await startCluster(1);
  const large = "x".repeat(1_000_000);
  for (const name of "12345") await app.post(leader, "/v3/kv/put", app.entry(large, name), null);
  const range = { key: app.entry("", "1").key, range_end: app.entry("", "6").key };
  expectError(await app.post(leader, "/v3/kv/range", range), 429, "too large");
  const success = [{ request_range: range }, { request_put: app.entry("", "7") }];
  expectError(await app.post(leader, "/v3/kv/txn", { success }), 504, "too large");
  const smaller = await app.post(leader, "/v3/kv/range", { ...range, limit: 3 });
  expect([smaller.anchored, smaller.text.split(btoa(large)).length - 1]).toEqual(["0", 3]);
  contract.logRoot = "ab".repeat(32);
  expectError(await app.post(leader, "/v3/kv/range", { key: range.key }), 504, "another log");
});

test("APP_ANCHORS_PER_DAY: each app has its own budget, which a restart does not reset", async () => {
  const { leader, app, startApp, restart } = await startCluster(1, { APP_ANCHORS_PER_DAY: "2" });
  const other = await startApp("b2".repeat(20));
  for (const value of ["a", "b"]) expect(await app.put(leader, value)).toMatchObject(confirmed);
  expectError(await app.put(leader, "c"), 429, "its 2 anchors a day");
  const restarted = await restart();
  await until(async () => expect(await app.readPlain()).toContain('"version":"3"'));
  expectError(await app.put(restarted, "c"), 429, "its 2 anchors a day");
  expect(await other.put(restarted, "a")).toMatchObject(confirmed);
});

test("in a full store, reads, deletions and the refusal of a put are confirmed", async () => {
  const { leader, app } = await startCluster(1);
  const headers = await logInAsRoot(leader);
  await leader.request(
    "POST /v3/maintenance/alarm",
    { action: "ACTIVATE", alarm: "NOSPACE" },
    { headers },
  );
  expect(await app.put(leader, "new")).toMatchObject({ status: 429, anchored: "0" });
  for (const call of ["range", "deleterange"])
    expect(await app.post(leader, `/v3/kv/${call}`, { key: app.entry().key })).toMatchObject(
      confirmed,
    );
});

test("a read whose anchor is never mined ends with an unknown outcome, and without its value", async () => {
  const { contract, leader, app } = await startCluster(1);
  contract.beforeMining = () => new Promise(() => undefined);
  const timers = vi.spyOn(globalThis, "setTimeout");
  onTestFinished(() => timers.mockRestore());
  const read = app.post(leader, "/v3/kv/range", { key: app.entry().key });
  await until(() => expect(contract.sentCount).toBe(1));
  for (const [expire, ms] of timers.mock.calls) if (ms === 60_000) expire();
  expectError(await read, 504, "its outcome is unknown");
  expect((await read).text).not.toContain(btoa("first"));
});
