/** A sealed-bid auction house. The highest bidder wins, and pays the second-highest bid. */
import { randomUUIDv7 } from "node:crypto";
import { contract } from "dstack-cluster/contracts";
import { pageQuery, service, table, z } from "dstack-cluster/service";
import { encodeAbiParameters, formatEther, parseAbi, parseEther, toHex } from "viem";
import artifact from "./Escrow.json" with { type: "json" };

/** Hosts see the size of each write, so all amounts have the same length. */
const ether = z.string().regex(/^\d{4}\.\d{6}$/, "expected ether, written like 0001.500000");
const address = z.templateLiteral(["0x", z.string()]);
const offer = z.object({ title: z.string().min(1).max(80), price: ether, endsMs: z.int().min(0) });
const lot = offer.extend({ seller: address, isOpen: z.boolean(), winner: address.optional() });
const bid = z.object({ id: z.string(), bidder: address, amount: ether, priority: z.int() });
const saleTypes = [{ type: "address" }, { type: "address" }, { type: "uint256" }] as const;
const weekMs = 604_800_000;

const house = service("auction", {
  lots: table(lot, { indexes: { end: ["isOpen", "endsMs"], seller: ["seller", "endsMs"] } }),
  bids: table(bid, { private: true, indexes: { rank: ["id", "amount", "priority"] } }),
  balances: table(z.string()),
  locks: table(z.int()),
  sales: table(z.string(), { provable: true }),
});

export const escrow = contract(house, "escrow", {
  abi: parseAbi([
    "constructor(address membership)",
    "event Changed(address indexed owner, int256 amount, uint256 lockedUntil)",
    "function pay(string lot, address winner, address seller, uint256 price)",
    "function refund(address owner, uint256 amount)",
  ]),
  bytecode: artifact.bytecode.object,
  args: (cluster) => [cluster.contract] as const,
});

escrow.on("Changed", (c, { owner, amount, lockedUntil }) => {
  c.balances.set(owner, String(BigInt(c.balances.get(owner) ?? 0) + amount));
  c.locks.set(owner, Number(lockedUntil) * 1_000);
});

const close = house.timer("close", z.tuple([z.string(), lot]), (c) => {
  const [id, lot] = c.input;
  const [first, second] = c.bids.by.rank.page({ equal: [id], order: "desc", limit: 2 }).rows;
  const [winner, price] = [first?.row.bidder, second?.row.amount ?? lot.price];
  c.lots.set(id, { ...lot, isOpen: false, winner, price });
  if (winner === undefined) return;
  const sale = [winner, lot.seller, parseEther(price)] as const;
  c.balances.set(winner, String(BigInt(c.balances.get(winner) ?? 0) - parseEther(price)));
  c.sales.set(id, encodeAbiParameters(saleTypes, sale));
  escrow.call(c, "pay", [id, ...sale]);
});

export default house
  .query("GET /lots", { open: true, query: pageQuery }, (c) =>
    c.lots.by.end.page({ ...c.query, equal: [true] }),
  )
  .query("GET /me/lots", { signedIn: true, query: pageQuery }, (c) =>
    c.lots.by.seller.page({ ...c.query, equal: [c.caller], order: "desc" }),
  )
  .query("GET /me/bids", { signedIn: true, query: pageQuery }, (c) => {
    const { rows, next } = c.bids.under(c.caller).page({ ...c.query, order: "desc" });
    return { rows: rows.map(({ id, row }) => ({ id, row: { ...c.lots.get(id), ...row } })), next };
  })
  .query("GET /me", { signedIn: true }, (c) => formatEther(BigInt(c.balances.get(c.caller) ?? 0)))
  .query("GET /me/deposit", { signedIn: true, query: z.object({ amount: ether }) }, (c) => {
    const to = escrow.address(c) ?? c.refuse(409, "escrow.undeployed");
    const value = toHex(parseEther(c.query.amount));
    return { from: c.caller, to, value, chainId: toHex(c.chain.chainId) };
  })
  .command("POST /lots", { signedIn: true, body: offer }, (c) => {
    const [id, lot] = [randomUUIDv7(), { ...c.body, seller: c.caller, isOpen: true }];
    c.lots.set(id, lot);
    c.at(lot.endsMs, close, [id, lot], { clock: "chain" });
    return id;
  })
  .command("PUT /me/bids/:id", { signedIn: true, body: ether, anchored: 0 }, (c) => {
    const [{ id }, bids] = [c.params, c.bids.under(c.caller)];
    const lot = c.lots.get(id) ?? c.refuse(404, "lot.unknown");
    if (!lot.isOpen || c.chainNow() >= lot.endsMs) c.refuse(409, "lot.closed");
    if (c.body < lot.price) c.refuse(409, "bid.belowReserve");
    bids.set(id, { id, bidder: c.caller, amount: c.body, priority: -c.index });
    const open = [...bids.entries()].filter(([id]) => c.lots.get(id)?.isOpen);
    const total = open.reduce((sum, [, bid]) => sum + parseEther(bid.amount), 0n);
    if (total > BigInt(c.balances.get(c.caller) ?? 0)) c.refuse(409, "deposit.tooLow");
    if (lot.endsMs + weekMs > (c.locks.get(c.caller) ?? 0)) c.refuse(409, "deposit.endsTooSoon");
  })
  .command("DELETE /me/deposit", { signedIn: true }, (c) => {
    // Refunds are public, so a refund of the unused part would reveal the bids.
    for (const [id] of c.bids.under(c.caller).entries())
      if (c.lots.get(id)?.isOpen) c.refuse(409, "deposit.inUse");
    const balance = BigInt(c.balances.get(c.caller) ?? 0);
    if (balance <= 0n) c.refuse(409, "deposit.empty");
    c.balances.delete(c.caller);
    escrow.call(c, "refund", [c.caller, balance]);
  })
  .proof("GET /sales/:id", "sales");
