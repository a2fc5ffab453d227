/** Effects and timers of a service with anchored commands, at whole nodes. */
import { join } from "node:path";
import { expect, test } from "vitest";
import { createClient } from "../../../../node/client/index.ts";
import type { Adapters } from "../../../../node/src/startup/adapters.ts";
import { createChain } from "../../../../node/src/testing/chain.ts";
import { controlAnchors } from "./anchors.ts";
import { createTestBed, type TestNode, until, useSimulator, type Variables } from "./testBed.ts";

const simulator = await useSimulator();
const defaults = {
  SERVICES: join(import.meta.dirname, "../../../support/services/sealedBids.ts"),
  ANCHOR_EVERY_MS: "2592000000",
  CHECKPOINT_MS: "3600000",
};
const dayMs = 86_400_000;

async function startCluster(size: number, given: Variables = {}) {
  const bed = createTestBed(simulator, size);
  const anchors = controlAnchors(bed);
  const { contract } = anchors;
  const { wallet, transactions } = createChain();
  const time = { chainMs: 1_000 };
  const openChain: Adapters["openChain"] = async (options) => ({
    ...(await anchors.openChain(options)),
    chainNowMs: () => time.chainMs,
    openSharedWallet: async () => wallet,
  });
  const nodes = await bed.serveAll({ ...defaults, ...given }, () => ({ openChain }));
  const [leader = expect.unreachable(), follower = leader] = nodes;
  const read = async (id: string) => (await follower.request(`GET /lots/${id}`)).body;
  return {
    contract,
    time,
    transactions,
    leader,
    follower,
    read,
    offer: (id: string, endsMs: number) =>
      leader.request(`PUT /lots/${id}`, { endsMs, seller: "" }),
    waitFor: (id: string, state: object) =>
      until(async () => expect(await read(id)).toMatchObject(state)),
    /** @returns a function that lets the chain go on */
    stopChain() {
      const block = Promise.withResolvers<void>();
      contract.beforeMining = () => block.promise;
      return block.resolve;
    },
  };
}

function waitForWarning({ lines }: TestNode, reason: string) {
  return until(() => expect(JSON.stringify(lines)).toContain(reason));
}

test("12.14 an effect waits for the anchor of its command, and needs no other", async () => {
  const { contract, follower, read, offer, waitFor, stopChain } = await startCluster(3);
  const mine = stopChain();
  const call = follower.request("POST /draws/a");
  await until(() => expect(contract.sentCount).toBe(1));
  // A later timer has fired, so the leader has found the effect.
  await offer("b", 0);
  await waitFor("b", { isClosed: true });
  expect(await read("a")).toMatchObject({ isFinished: false });
  const mineNext = stopChain();
  mine();
  expect((await call).status).toBe(204);
  await waitFor("a", { isFinished: true });
  // The timer's effect began after that anchor.
  await until(() => expect(contract.sentCount).toBe(2));
  expect(await read("b")).toMatchObject({ isFinished: false });
  mineNext();
  await waitFor("b", { isFinished: true });
});

test("12.14 a transaction is not sent before an anchor covers its nonce", async () => {
  const { contract, time, transactions, leader, offer, waitFor } = await startCluster(1);
  await offer("a", 2_000);
  await leader.request("POST /lots/a/bids", 5);
  // The second anchor covers the effect, and the third its transaction.
  const third = Promise.withResolvers<void>();
  contract.beforeMining = async () => contract.sentCount === 3 && third.promise;
  time.chainMs = 2_000;
  await until(() => expect(contract.sentCount).toBe(3));
  expect(transactions).toEqual([]);
  third.resolve();
  await waitFor("a", { isFinished: true });
  expect([transactions.length, contract.sentCount]).toEqual([1, 3]);
});

test("an effect waits while its service has no budget, and goes on with any anchor", async () => {
  const { leader, offer, waitFor } = await startCluster(1, {
    APP_ANCHORS_PER_DAY: "1",
    SERVICES: `${defaults.SERVICES},${defaults.SERVICES.replace("sealedBids.ts", "deeds.ts")}`,
  });
  await leader.request("POST /draws/a");
  await offer("b", 0);
  await waitForWarning(leader, "has used its 1 anchors a day");
  await leader.request("POST /deeds");
  await waitFor("b", { isFinished: true });
});

test("an effect waits out an outage and an empty wallet, and names each", async () => {
  const { contract, leader, read, offer, waitFor } = await startCluster(1);
  const waitForReason = (reason: string) =>
    until(async () => {
      const { body } = await leader.request("GET /@cluster/effects");
      expect(body).toMatchObject({ effects: [{ lastError: expect.stringContaining(reason) }] });
    });
  contract.isReadable = false;
  await offer("a", 0);
  await waitForWarning(leader, "waits for an anchor");
  await waitForReason("cannot read the contract");
  Object.assign(contract, { isReadable: true, canPay: false });
  await waitForReason("add funds");
  expect((await leader.request("GET /health?verbose")).body).toMatchObject({
    failingEffects: [{ effect: "pay", reason: "anchor" }],
  });
  expect(await read("a")).toEqual({ isClosed: true, isFinished: false });
  contract.canPay = true;
  await waitFor("a", { isFinished: true });
});

test("a timer goes by the chain's time alone, and a command never sees an earlier time after it", async () => {
  const { time, leader, read, offer, waitFor } = await startCluster(1);
  const endsMs = Date.now() + dayMs;
  await offer("past", Date.now() - dayMs);
  await offer("future", endsMs);
  await offer("due", 1_000);
  await waitFor("due", { isFinished: true });
  expect(await read("past")).toMatchObject({ isClosed: false });
  time.chainMs = endsMs;
  expect((await leader.request("POST /lots/future/bids", 1)).status).toBe(409);
  await waitFor("future", { isClosed: true });
  time.chainMs = 0;
  expect((await leader.request("POST /lots/future/bids", 1)).status).toBe(409);
});

test("a repeated command gets its first result at any member, and costs no anchor", async () => {
  const { contract, leader, follower, offer } = await startCluster(3);
  await offer("a", 2_000);
  const bid = (node: TestNode) =>
    createClient({ members: [node.config.endpoint], timeoutMs: 600_000 })
      .service()
      .call("POST /lots/a/bids", { body: 5, idempotencyKey: "mine" });
  expect(await bid(follower)).toBe(1);
  await until(async () => expect((await leader.status()).anchor).not.toBeNull());
  expect([await bid(follower), await bid(leader), contract.sentCount]).toEqual([1, 1, 1]);
});

test("a follower serves a proof without waiting for the next regular checkpoint", async () => {
  const { follower, offer, waitFor } = await startCluster(3);
  await offer("a", 0);
  await waitFor("a", { isFinished: true });
  expect((await follower.request("GET /lots/a/proof")).body).toEqual({
    row: `0x${"0".repeat(64)}`,
    proof: expect.stringMatching(/^0x/),
  });
});

test("a client learns the result of a command whose leader has stopped before the anchor", async () => {
  const { contract, leader, follower, offer, stopChain } = await startCluster(3);
  await offer("a", 2_000);
  stopChain();
  const client = createClient({ members: [follower.config.endpoint], timeoutMs: 600_000 });
  const call = client.service().call("POST /lots/a/bids", { body: 5 });
  await until(() => expect(contract.sentCount).toBe(1));
  contract.beforeMining = async () => null;
  await leader.stop();
  expect(await call).toBe(1);
  expect(await client.service().call("POST /lots/a/bids", { body: 6 })).toBe(2);
});
