/** Services' anchored commands at whole nodes. Each test decides when the chain mines an anchor. */
import { join } from "node:path";
import { expect, onTestFinished, test, vi } from "vitest";
import { createClient } from "../../../../node/client/index.ts";
import { hashPassword } from "../../../../node/src/http/etcd/passwords.ts";
import { sharedFolder } from "../../../support/folders.ts";
import { freePort } from "../../../support/processes.ts";
import { copyVault } from "../../../support/vaultExample.ts";
import { controlAnchors } from "./anchors.ts";
import { createRequester, type Response } from "./request.ts";
import { createTestBed, type TestNode, until, useSimulator, type Variables } from "./testBed.ts";

type Owner = { readonly owner: string; readonly usedBytes: number };

const simulator = await useSimulator();
const deedsPath = join(import.meta.dirname, "../../../support/services/deeds.ts");
const defaults = {
  SERVICES: [deedsPath, copyVault(sharedFolder())].join(),
  ROOT_PASSWORD: await hashPassword("secret"),
  ANCHOR_EVERY_MS: "2592000000",
  CHECKPOINT_MS: "3600000",
};

async function startCluster(size: number, given: Variables = {}) {
  const bed = createTestBed(simulator, size);
  const { contract, openChain } = controlAnchors(bed);
  const nodes = await bed.serveAll({ ...defaults, ...given }, () => ({ openChain }));
  const [leader = expect.unreachable(), follower = leader] = nodes;
  const login = { name: "root", password: "secret" };
  const { body } = await leader.request("POST /v3/auth/authenticate", login);
  const root = { headers: { authorization: (body as { token: string }).token } };
  return {
    contract,
    leader,
    follower,
    root,
    /** @returns a function that lets the chain go on */
    stopChain() {
      const block = Promise.withResolvers<void>();
      contract.beforeMining = () => block.promise;
      return block.resolve;
    },
    async createVault() {
      const created = await leader.request("PUT /vaults/door", { pin: "4711", secret: "s3" }, root);
      expect(created.status, created.text).toBe(204);
    },
    countDeeds: async () => (await follower.request("GET /deeds")).body,
  };
}

function guess(node: TestNode, pin: string, name = "door"): Promise<Response> {
  return node.request(`POST /vaults/${name}/guesses`, { pin });
}

function expectProblem({ status, body }: Response, code: string, detail: string): void {
  expect(body).toMatchObject({ status, code, detail: expect.stringContaining(detail) });
}

test("a command waits for an anchor with and without parameters, for a member's code and for the client", async () => {
  const { contract, leader, follower, stopChain, countDeeds } = await startCluster(3);
  const mine = stopChain();
  const client = createClient({ members: [follower.config.endpoint], timeoutMs: 600_000 });
  const calls = [leader, follower].flatMap((node, nth) =>
    ["POST /deeds", `PUT /deeds/${nth}`, "POST /through-member"].map((route) =>
      node.request(route),
    ),
  );
  const byClient = client.service().call("POST /deeds");
  await until(async () => expect([await countDeeds(), contract.sentCount]).toEqual([7, 1]));
  expect(await Promise.race([...calls, byClient, "waiting"])).toBe("waiting");
  mine();
  for (const call of calls) expect((await call).status).toBe(204);
  await byClient;
  expect(await countDeeds()).toBe(7);
});

test("a command waits at the public port", async () => {
  const PUBLIC_PORT = `${await freePort()}`;
  const { contract, stopChain } = await startCluster(1, {
    PUBLIC_PORT,
    PUBLIC_ROUTES: "GET /deeds,POST /deeds",
  });
  const request = createRequester(`http://127.0.0.1:${PUBLIC_PORT}`);
  await until(() => request("GET /deeds"));
  const mine = stopChain();
  const call = request("POST /deeds");
  await until(() => expect(contract.sentCount).toBe(1));
  expect(await Promise.race([call, "waiting"])).toBe("waiting");
  mine();
  expect((await call).status).toBe(204);
});

test("a right and a wrong guess have the same size, and root finds no ticket", async () => {
  const cluster = await startCluster(3, { LOG_LEVEL: "debug" });
  const { leader, follower, root } = cluster;
  await cluster.createVault();
  const read = (path: string) => leader.request(`GET ${path}`, undefined, root);
  async function measure(): Promise<number> {
    const { owners } = (await read("/@cluster/shares")).body as { owners: Owner[] };
    return owners.find(({ owner }) => owner === "services/vault")?.usedBytes ?? expect.fail();
  }
  const seen: string[] = [];
  const tickets: string[] = [];
  const growth: number[] = [];
  for (const pin of ["1111", "4711"]) {
    const [before, { sentCount }] = [await measure(), cluster.contract];
    const mine = cluster.stopChain();
    const pending = guess(follower, pin);
    await until(() => expect(cluster.contract.sentCount).toBe(sentCount + 1));
    growth.push((await measure()) - before);
    mine();
    tickets.push(((await pending).body as { ticket: string }).ticket);
  }
  expect(growth[0]).toBeGreaterThan(0);
  expect(growth[1]).toBe(growth[0]);

  const [wrong, right] = tickets.map((ticket) => follower.request("POST /tickets", { ticket }));
  expect([(await wrong)?.body, (await right)?.body]).toEqual([{ secret: null }, { secret: "s3" }]);
  for (const path of ["/log?from=1&limit=1000", "/metrics", "/status"]) {
    const { status, text } = await read(path);
    expect(status, text).toBe(200);
    seen.push(text);
  }
  seen.push(JSON.stringify([leader.lines, follower.lines]));
  for (const ticket of tickets) expect(seen.join()).not.toContain(ticket);
});

test("a command that cannot be anchored is refused before it runs", async () => {
  const { contract, leader, countDeeds } = await startCluster(1);
  const sign = (query = "", headers = {}) =>
    leader.request(`POST /deeds${query}`, undefined, { headers });
  expectProblem(await sign("", { "idempotency-key": "k" }), "idempotency.unsupported", "without");
  expectProblem(await sign("", { anchored: "0" }), "request.invalid", "only on a range");
  expectProblem(await sign("?forward=false"), "request.invalid", "expected true");
  contract.canPay = false;
  expectProblem(await sign(), "request.tooMany", "reserve for elections");
  expect((await leader.request("DELETE /deeds/x")).status).toBe(401);
  contract.anchorsOneLog = null;
  expectProblem(await sign(), "node.unavailable", "cannot read the contract");
  contract.anchorsOneLog = false;
  expectProblem(await sign(), "command.refused", "revision 4");
  expect([await countDeeds(), contract.sentCount]).toEqual([0, 0]);
});

test("a command does not run in an outage of the chain, so a guess costs no try", async () => {
  const { contract, leader, countDeeds } = await startCluster(1);
  contract.isReadable = false;
  expectProblem(
    await leader.request("POST /deeds"),
    "node.unavailable",
    "cannot read the contract",
  );
  contract.isReadable = true;
  expect((await leader.request("POST /deeds")).status).toBe(204);
  expect(await countDeeds()).toBe(1);
});

test("without ANCHOR_EVERY_MS, a command is refused before it runs", async () => {
  const { leader, countDeeds } = await startCluster(1, { ANCHOR_EVERY_MS: "" });
  expectProblem(await leader.request("POST /deeds"), "command.refused", "set ANCHOR_EVERY_MS");
  expect(await countDeeds()).toBe(0);
});

test("a refusal costs no anchor, and all callers of a service share its own budget", async () => {
  const { contract, leader, root, createVault } = await startCluster(1, {
    APP_ANCHORS_PER_DAY: "2",
  });
  const refusals = await Promise.all(Array.from({ length: 50 }, () => guess(leader, "1111")));
  expect(new Set(refusals.map(({ status }) => status))).toEqual(new Set([404]));
  expect(contract.sentCount).toBe(0);
  for (const caller of [root, {}])
    expect((await leader.request("POST /deeds", undefined, caller)).status).toBe(204);
  expectProblem(await leader.request("POST /deeds"), "request.tooMany", "its 2 anchors a day");
  await createVault();
});

test("256 commands may wait, and they take no room from other commands", async () => {
  const { leader, root, stopChain, countDeeds } = await startCluster(1);
  const mine = stopChain();
  const calls = Array.from({ length: 256 }, () => leader.request("POST /deeds"));
  await until(async () => expect(await countDeeds()).toBe(256));
  expectProblem(await leader.request("POST /deeds"), "request.tooMany", "256 waiting calls");
  expect((await leader.request("POST /increment", undefined, root)).status).toBe(200);
  mine();
  expect(new Set((await Promise.all(calls)).map(({ status }) => status))).toEqual(new Set([204]));
});

test("a guess whose anchor is never mined ends without a ticket, and stays counted", async () => {
  const { contract, leader, stopChain, createVault } = await startCluster(1);
  await createVault();
  const mine = stopChain();
  const timeouts = vi.spyOn(AbortSignal, "timeout");
  onTestFinished(() => timeouts.mockRestore());
  const deadline = new AbortController();
  timeouts.mockImplementation((ms) => (ms === 60_000 ? deadline : new AbortController()).signal);
  const pending = guess(leader, "1111");
  await until(() => expect(contract.sentCount).toBe(2));
  timeouts.mockRestore();
  deadline.abort();
  expectProblem(await pending, "anchor.unconfirmed", "its outcome is unknown");
  expect(await pending).toMatchObject({ status: 504, body: { outcome: "indefinite" } });
  mine();
  expect((await guess(leader, "1111")).body).toMatchObject({ triesLeft: 1 });
});

test("an anchor of another log releases no ticket", async () => {
  const { contract, leader, createVault } = await startCluster(1);
  await createVault();
  contract.logRoot = "ab".repeat(32);
  expectProblem(await guess(leader, "1111"), "anchor.unconfirmed", "another log");
});
