import { deepEqual, equal } from "node:assert/strict";
import { test } from "node:test";
import { inMemory } from "dstack-cluster/testing";
import { type Address, getAddress, parseEther } from "viem";
import auction, { escrow } from "./service.ts";

const toAddress = (digit: string) => getAddress(`0x${digit.repeat(40)}`);
const [seller, ada, bob] = [toAddress("1"), toAddress("2"), toAddress("3")];
const dayMs = 86_400_000;
const lockSeconds = 30n * 86_400n;
const toAmount = (ether: number) => ether.toFixed(6).padStart(11, "0");

/** Ada and Bob have deposited 10 ether each, and a vase is on offer for a day. */
function openHouse() {
  const cluster = inMemory([auction], 0);
  const call = (user: string, route: string, options = {}) =>
    cluster.call(route, { caller: cluster.signIn(user), ...options }).body;
  const change = (owner: Address, ether: string) =>
    cluster.emit(escrow, "Changed", { owner, amount: parseEther(ether), lockedUntil: lockSeconds });
  const sell = (title: string, days = 1): string =>
    call(seller, "POST /lots", { body: { title, price: toAmount(1), endsMs: days * dayMs } });
  change(ada, "10");
  change(bob, "10");
  const vase = sell("Vase");
  /** These two return the code of a refusal. */
  const bid = (user: string, ether: number, id = vase) =>
    call(user, "PUT /me/bids/:id", { params: { id }, body: toAmount(ether) })?.code;
  const withdraw = (user: string) => call(user, "DELETE /me/deposit")?.code;
  async function listPayments() {
    await cluster.carryOutEffects();
    return cluster.calls(escrow).map(({ functionName, args }) => [functionName, ...args]);
  }
  return { cluster, call, change, sell, vase, bid, withdraw, listPayments };
}

test("the winner pays the second price once, and both bidders get the rest back", async () => {
  const { cluster, vase, bid, withdraw, listPayments } = openHouse();
  deepEqual([bid(ada, 10), bid(bob, 7)], [undefined, undefined]);
  equal(withdraw(bob), "deposit.inUse");
  await cluster.advance(dayMs);
  cluster.killLeader();
  equal(bid(bob, 10), "lot.closed");
  deepEqual([withdraw(ada), withdraw(bob), withdraw(bob)], [undefined, undefined, "deposit.empty"]);
  deepEqual(await listPayments(), [
    ["pay", vase, ada, seller, parseEther("7")],
    ["refund", ada, parseEther("3")],
    ["refund", bob, parseEther("10")],
  ]);
});

test("a user's open bids together never exceed the deposit", async () => {
  const { cluster, sell, bid, withdraw } = openHouse();
  const lamp = sell("Lamp", 2);
  equal(bid(seller, 1), "deposit.tooLow");
  equal(bid(ada, 10.000001), "deposit.tooLow");
  // A new bid replaces the user's earlier one.
  deepEqual(
    [bid(ada, 9), bid(ada, 6), bid(ada, 5, lamp)],
    [undefined, undefined, "deposit.tooLow"],
  );
  await cluster.advance(dayMs);
  // Ada has paid the reserve price of 1 ether.
  deepEqual([bid(ada, 10, lamp), bid(ada, 9, lamp)], ["deposit.tooLow", undefined]);
  deepEqual([withdraw(bob), bid(bob, 1, lamp)], [undefined, "deposit.tooLow"]);
});

test("a bid needs a deposit that stays locked for a week after the lot's end", () => {
  const { change, sell, bid, withdraw } = openHouse();
  equal(bid(ada, 1, sell("Lamp", 23)), undefined);
  equal(bid(ada, 1, sell("Desk", 24)), "deposit.endsTooSoon");
  // Bob reclaims his deposit from the contract.
  change(bob, "-10");
  equal(withdraw(bob), "deposit.empty");
});

test("the earlier of two equal bids wins, and a lot without bids is not sold", async () => {
  const { cluster, sell, vase, bid, listPayments } = openHouse();
  const [lamp, desk] = [sell("Lamp"), sell("Desk")];
  for (const user of [ada, bob]) bid(user, 2);
  for (const user of [bob, ada]) bid(user, 3, lamp);
  equal(bid(ada, 0.5, desk), "bid.belowReserve");
  await cluster.advance(dayMs);
  deepEqual(await listPayments(), [
    ["pay", vase, ada, seller, parseEther("2")],
    ["pay", lamp, bob, seller, parseEther("3")],
  ]);
});

test("lots are listed by their end, in pages, and users see only their own bids", () => {
  const { call, sell, bid } = openHouse();
  const list = (user: string, route: string, query = {}) =>
    call(user, route, { query }).rows.map(({ row }: { row: { title: string } }) => row.title);
  sell("Desk", 3);
  bid(ada, 2, sell("Lamp", 2));
  const { next } = call(bob, "GET /lots", { query: { limit: "2" } });
  deepEqual(list(bob, "GET /lots", { limit: "2" }), ["Vase", "Lamp"]);
  deepEqual(list(bob, "GET /lots", { cursor: next }), ["Desk"]);
  deepEqual(list(seller, "GET /me/lots"), ["Desk", "Lamp", "Vase"]);
  deepEqual([list(ada, "GET /me/bids"), list(bob, "GET /me/bids")], [["Lamp"], []]);
});

test("a bid is refused from the lot's end on, even if its timer is late", () => {
  const { cluster, bid } = openHouse();
  cluster.simulateOutage(dayMs);
  equal(bid(ada, 2), "lot.closed");
});

test("bids from before and after a restore decide a lot together", async () => {
  const { cluster, vase, bid, listPayments } = openHouse();
  bid(ada, 9);
  cluster.restore();
  bid(bob, 7);
  await cluster.advance(dayMs);
  deepEqual(await listPayments(), [["pay", vase, ada, seller, parseEther("7")]]);
});

test("after a recovery, which may have lost bids, nothing is sold or refunded", async () => {
  const { cluster, bid, withdraw } = openHouse();
  bid(ada, 2);
  cluster.recover(cluster.backup());
  equal(bid(bob, 9), "command.refused");
  withdraw(bob);
  await cluster.advance(dayMs);
  await cluster.carryOutEffects().catch(() => undefined);
  deepEqual([cluster.effects().length, cluster.calls(escrow)], [2, []]);
});
