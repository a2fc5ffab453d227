/** Declared contracts, through the API that a service's own tests have. */
import { parseAbi, zeroAddress } from "viem";
import { expect, expectTypeOf, test, vi } from "vitest";
import { readResult, toRequest } from "../../../../node/src/framework/command.ts";
import { type AnyService, service, table, z } from "../../../../node/src/framework/service.ts";
import { contract } from "../../../../node/src/services/contracts/library.ts";
import { events } from "../../../../node/src/services/events/index.ts";
import { inMemory } from "../../../../node/src/testing/inMemory.ts";
import { createPrivateCluster } from "../../../support/privateState.ts";

const abi = parseAbi([
  "event Transfer(address indexed from, address indexed to, uint256 value)",
  "event Noted(string indexed topic, string text, (uint8 small, int256[] wide) parts)",
  "event Plain(uint256, bool indexed)",
  "function pay(address to, uint256 amount) payable",
  "function total() view returns (uint256)",
]);
const ada = `0x${"ad".repeat(20)}` as const;
const chains = { 31337: { address: `0x${"70".repeat(20)}`, startBlock: 40 } };

function openBank() {
  const bank = service("bank", { heard: table(z.string(), { private: true }) });
  const token = contract(bank, "token", { abi, chains });
  const state = { isBroken: false };
  token.on("Transfer", (c, { to, value }, { block }) => {
    expectTypeOf(value).toEqualTypeOf<bigint>();
    c.heard.set(`${block}/${c.heard.size}`, `${to} ${value}`);
    if (state.isBroken) throw new Error("the books are closed");
  });
  bank
    .query("GET /heard", (c) => [...c.heard.entries()].map(([, text]) => text))
    .query("GET /token", (c) => token.address(c))
    .command("POST /pay", (c) => token.call(c, "pay", [ada, 2n ** 70n], { value: 3n }))
    .command("POST /wrong", (c) => {
      // @ts-expect-error: a view cannot be sent
      token.call(c, "total", []);
      // @ts-expect-error: the amount is a bigint
      token.call(c, "pay", [ada, "7"]);
    });
  const cluster = inMemory([events, bank]);
  const transfer = (value: bigint) =>
    cluster.emit(token, "Transfer", { from: zeroAddress, to: ada, value });
  return { cluster, token, state, transfer, heard: () => cluster.call("GET /heard").body };
}

test("a source that root declares with the same name and swapped arguments changes nothing", () => {
  const { cluster, transfer, heard } = openBank();
  const params = { name: "token" };
  const swapped = "event Transfer(address indexed to, address indexed from, uint256 value)";
  const body = { address: chains[31337].address, events: [swapped], startBlock: 0 };
  expect(cluster.call("PUT /api/v1/events/sources/:name", { params, body }).status).toBe(200);
  transfer(1n);
  expect(cluster.call("DELETE /api/v1/events/sources/:name", { params }).status).toBe(204);
  transfer(2n);
  expect(heard()).toEqual([`${ada} 1`, `${ada} 2`]);
});

test("a handler gets its arguments as viem types them", () => {
  const shop = service("shop", {});
  const token = contract(shop, "token", { abi, bytecode: "0x00" });
  const heard: unknown[] = [];
  token.on("Noted", (_, args) => void heard.push(args));
  token.on("Plain", (_, args) => void heard.push(args));
  const cluster = inMemory([shop]);
  const topic = `0x${"ab".repeat(32)}` as const;
  const noted = { topic, text: "\0\uFEFF 12 ✓", parts: { small: 7, wide: [-(2n ** 200n)] } };
  cluster.emit(token, "Noted", noted);
  cluster.emit(token, "Plain", [5n, true]);
  expect(heard).toEqual([noted, [5n, true]]);
});

test("an event whose handler throws writes nothing, blocks later events, and is retried", async () => {
  const { cluster, state, transfer, heard } = openBank();
  state.isBroken = true;
  expect(() => transfer(1n)).toThrow("the books are closed");
  expect(() => transfer(2n)).toThrow("the books are closed");
  expect(heard()).toEqual([]);
  state.isBroken = false;
  await cluster.advance(0);
  expect(heard()).toEqual([`${ada} 1`, `${ada} 2`]);
});

test("each event counts once after a restore, and after a recovery", async () => {
  const { cluster, transfer, heard } = openBank();
  transfer(1n);
  cluster.restore();
  const backup = cluster.backup();
  transfer(2n);
  cluster.recover(backup);
  expect(heard()).toEqual([`${ada} 1`]);
  await cluster.advance(0);
  expect(heard()).toEqual([`${ada} 1`, `${ada} 2`]);
});

test("a call is sent once to the declared address", async () => {
  const { cluster, token } = openBank();
  cluster.call("POST /pay");
  expect(cluster.calls(token)).toEqual([]);
  await cluster.carryOutEffects();
  cluster.killLeader();
  await cluster.carryOutEffects();
  expect(cluster.calls(token)).toEqual([
    { functionName: "pay", args: [ada, 2n ** 70n], value: 3n },
  ]);
  expect(cluster.call("GET /token").body).toBe(chains[31337].address);
});

test.each([
  [{ abi }, "expected chains or bytecode"],
  [{ abi, bytecode: "0x" }, "expected 0x and hex digits"],
  [{ abi, chains: { 1: { address: `0xAd${"ad".repeat(19)}` } } }, "checksum"],
  [{ abi: ["event A()"], bytecode: "0x00" }, "parseAbi"],
  [{ abi, address: ada }, '"address"'],
  [{ abi, chains }, "it has the address of first"],
])("the declaration %# is refused with its reason", (options, reason) => {
  const shop = service("shop", {});
  contract(shop, "first", { abi, chains });
  expect(() => contract(shop, "second", options as never)).toThrow(reason);
});

test("a handler is refused for an unknown event, and for one that has a handler", () => {
  const token = contract(service("shop", {}), "token", { abi, chains });
  expect(() => token.on("Missing" as never, () => {})).toThrow("has no event Missing");
  token.on("Plain", () => {});
  expect(() => token.on("Plain", () => {})).toThrow("two handlers for Plain");
});

test.each([
  [0, 3],
  [1, 4],
  [2.9, 4],
  [3, 5],
  [24 * 365, 16],
])("after %d hours, a call that always reverts may send %d transactions", async (hours, count) => {
  const shop = service("shop", {});
  contract(shop, "token", { abi, chains });
  const transact = vi.fn(async () => ({ hash: "0x01", block: 1, succeeded: false }));
  const { run } = (shop as AnyService).effects.get("token.call") ?? expect.unreachable();
  const context = { transact, ageMs: hours * 3_600_000 };
  await expect(run({ to: ada }, context as never)).rejects.toThrow(`reverted ${count} times`);
  expect(transact).toHaveBeenCalledTimes(count);
});

test("a call of a contract without an address is refused, and holds up no later command", () => {
  const shop = service("shop", { notes: table(z.string(), { private: true }) });
  const token = contract(shop, "token", { abi, chains: { 8453: chains[31337] } });
  shop
    .command("POST /pay", (c) => token.call(c, "pay", [ada, 1n]))
    .command("POST /note", (c) => c.notes.set("a", "b"));
  // In memory, every contract has an address.
  const { commit } = createPrivateCluster({ services: [shop] });
  function call(route: string) {
    const sender = { caller: null, idempotencyKey: null };
    return readResult(commit(toRequest(shop, ["call", route, {}, null], sender)).result);
  }
  expect(call("POST /pay")).toEqual({ status: 409, body: expect.stringContaining("no address") });
  expect(call("POST /note").status).toBe(204);
});
