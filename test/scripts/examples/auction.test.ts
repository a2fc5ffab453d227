/** The rules of the example auction, in memory. */
import { readFileSync, writeFileSync } from "node:fs";
import { join, resolve } from "node:path";
import { pathToFileURL } from "node:url";
import { expect, test } from "vitest";
import { signCall, signerAddress } from "../../../node/src/services/signed.ts";
import { inMemory } from "../../../node/src/testing/inMemory.ts";
import type * as example from "../../../scripts/examples/privateState/auction.ts";
import { sharedFolder } from "../../support/folders.ts";

const { auction } = await importExample(sharedFolder());
const toKey = (digit: string) => `0x${digit.repeat(64)}`;
const [ada, bob, eve] = [toKey("1"), toKey("2"), toKey("3")];

/** The package's own name leads to `dist/`, which may be older than the sources. */
function importExample(folder: string): Promise<typeof example> {
  const toUrl = (path: string) => pathToFileURL(resolve(path)).href;
  const source = readFileSync("scripts/examples/privateState/auction.ts", "utf8")
    .replace("dstack-cluster/service", toUrl("node/src/framework/service.ts"))
    .replace("dstack-cluster/signed", toUrl("node/src/services/signed.ts"));
  const file = join(folder, "auction.mts");
  writeFileSync(file, source);
  return import(toUrl(file));
}

function openVase() {
  const cluster = inMemory([auction], 0);
  const open = (name: string, seconds = 60) =>
    cluster.call("POST /lots/:name", { params: { name }, body: { seconds } });
  const sign = (key: string, amount: number, name = "vase") => {
    const body = { amount: String(amount).padStart(15, "0") };
    return signCall(key, cluster.cluster, { route: `POST /lots/${name}/bids`, body });
  };
  const send = (body: object, name = "vase") =>
    cluster.call("POST /lots/:name/bids", { params: { name }, body }).body;
  const bid = (key: string, amount: number, name = "vase") => send(sign(key, amount, name), name);
  const read = (name = "vase") => cluster.call("GET /lots/:name", { params: { name } }).body;
  const listBids = () =>
    cluster
      .at(auction, cluster.cluster.members[0] ?? "", () => Promise.reject(new Error("no chain")))
      .read(({ bids }) => [...bids.entries()]);
  open("vase");
  return { cluster, open, sign, send, bid, read, listBids };
}

test("a lot shows only its number of bids, and after the deadline the winner and the second price", async () => {
  const { cluster, bid, read, listBids } = openVase();
  expect([bid(bob, 80), bid(ada, 900), bid(eve, 750)]).toEqual(
    [1, 2, 3].map((position) => ({ position })),
  );
  await cluster.advance(59_999);
  expect(read()).toEqual({ endsMs: 60_000, bidCount: 3, result: null });
  await cluster.advance(1);
  const result = { winner: signerAddress(ada), price: 750 };
  expect(read()).toEqual({ endsMs: 60_000, bidCount: 3, result });
  expect(listBids()).toEqual([]);
});

test.each([
  ["no bid has no winner", [], null, 0],
  ["one bid has the price 0", [ada], ada, 0],
  ["equal bids goes to the earlier one", [ada, bob], ada, 5],
  ["equal bids goes to the earlier one, whatever its address", [bob, ada], bob, 5],
])("a lot with %s", async (_, bidders, winner, price) => {
  const { cluster, bid, read } = openVase();
  for (const bidder of bidders) bid(bidder, 5);
  await cluster.advance(60_000);
  expect(read().result).toEqual({ winner: winner && signerAddress(winner), price });
});

test("a bid cannot be forged, changed, moved to another lot, repeated or replaced", () => {
  const { open, sign, send, bid, read } = openVase();
  open("lamp");
  const signed = sign(ada, 900);
  expect(send({ ...sign(eve, 1), by: signed.by }).code).toBe("signature.wrong");
  expect(send({ ...signed, amount: "0".repeat(15) }).code).toBe("signature.wrong");
  expect(send(signed, "lamp").code).toBe("signature.wrong");
  expect(send(signed)).toEqual({ position: 1 });
  expect(send(signed).code).toBe("bid.exists");
  expect(bid(ada, 1).code).toBe("bid.exists");
  expect(read().bidCount).toBe(1);
});

test("the size of a bid does not depend on its amount or its bidder", () => {
  const { sign, send, bid, listBids } = openVase();
  bid(ada, 1);
  bid(bob, 999_999_999_999_999);
  const [first, second] = listBids().map((row) => JSON.stringify(row).length);
  expect(first).toBeGreaterThan(0);
  expect(second).toBe(first);
  expect(send({ ...sign(eve, 1), amount: "1" }).code).toBe("request.invalid");
});

test("a bid is refused from the deadline on, even if the timer is late", () => {
  const { cluster, bid, read } = openVase();
  cluster.simulateOutage(60_000);
  expect(read().result).toBeNull();
  expect(bid(ada, 900).code).toBe("lot.closed");
});

test("a lot cannot be opened twice, and its bids are apart from those of other lots", async () => {
  const { cluster, open, bid, read, listBids } = openVase();
  expect(open("vase").body.code).toBe("lot.exists");
  expect(open("vase/2").body.code).toBe("lot.name");
  expect(bid(ada, 900, "vase-2").code).toBe("lot.unknown");
  open("vase-2", 120);
  bid(ada, 900, "vase-2");
  await cluster.advance(60_000);
  expect(read().result.winner).toBeNull();
  expect(listBids()).toHaveLength(1);
});

test("bids from before and after a restore decide the lot together", async () => {
  const { cluster, bid, read } = openVase();
  bid(ada, 900);
  cluster.restore();
  bid(bob, 750);
  await cluster.advance(60_000);
  expect(read().result).toEqual({ winner: signerAddress(ada), price: 750 });
});

test("a lot from before a recovery takes no more bids, and a new lot does", () => {
  const { cluster, bid, open } = openVase();
  cluster.recover(cluster.backup());
  expect(bid(ada, 900).code).toBe("lot.rolledBack");
  open("lamp");
  expect(bid(ada, 900, "lamp")).toEqual({ position: 1 });
});
