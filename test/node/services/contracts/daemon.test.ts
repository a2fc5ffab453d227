/** The members read a declared contract from a chain that lags, lies and is reorganised, while releases change. */
import * as AbiEvent from "ox/AbiEvent";
import { parseAbi } from "viem";
import { expect, test, vi } from "vitest";
import { service, table, z } from "../../../../node/src/framework/service.ts";
import { pollContract } from "../../../../node/src/services/contracts/daemon.ts";
import { contract, listContracts } from "../../../../node/src/services/contracts/library.ts";
import type { contractTables } from "../../../../node/src/services/contracts/tables.ts";
import { createSourceCheck, pollAllSources } from "../../../../node/src/services/events/daemon.ts";
import { onChain, onEvents } from "../../../../node/src/services/events/handlers.ts";
import { events, reports } from "../../../../node/src/services/events/index.ts";
import type { Rpc } from "../../../../node/src/services/events/logs.ts";
import { type InMemory, inMemory } from "../../../../node/src/testing/inMemory.ts";
import { type PlainChain, paid, plainChain, shop } from "../events/plainChain.ts";

const abi = parseAbi([paid, "event Refunded(uint256 amount)"]);
/** Events with these amounts are refunds. */
const isRefund = (amount: number) => amount >= 1_000_000;

type Endpoint = Parameters<PlainChain["rpc"]>[0];

function openEndpoint(chain: PlainChain, endpoint?: Endpoint): Rpc {
  const rename = (log: unknown) =>
    isRefund(Number(Object(log).data.slice(0, 66)))
      ? { ...Object(log), topics: [AbiEvent.getSelector(abi[1])] }
      : log;
  return async (method, params, take) => {
    if (method === "eth_getCode") return params[0] === shop ? "0x00" : "0x";
    const result = await chain.rpc(endpoint)(method, params, take && ((log) => take(rename(log))));
    return Array.isArray(result) ? result.map(rename) : result;
  };
}

type Release = {
  readonly handled?: readonly ("Paid" | "Refunded")[];
  readonly address?: string;
  readonly startBlock?: number;
  readonly confirmations?: number;
  readonly check?: (amount: bigint) => void;
};

function declareBooks() {
  return service("books", { ...onChain, heard: table(z.int()) }).query("GET /heard", (c) =>
    [...c.heard.entries()].map(([, amount]) => amount),
  );
}

/** @param previous the cluster whose data the release gets */
function release(chain: PlainChain, options: Release = {}, previous?: InMemory) {
  const { handled = ["Paid"], address = shop, startBlock = 0, confirmations = 1, check } = options;
  const books = declareBooks();
  const chains = { 31337: { address, startBlock }, 8453: { address } };
  const declared = contract(books, "shop", { abi, chains, confirmations });
  for (const name of handled) {
    declared.on(name, (c, { amount }) => {
      c.heard.set(String(c.heard.size).padStart(6, "0"), Number(amount));
      check?.(amount);
    });
  }
  const followed = listContracts(books).get(declared);
  if (followed === undefined) throw new Error("it was just declared");
  const cluster = inMemory([events, books]);
  if (previous !== undefined) cluster.recover(previous.backup());
  const at = (member: number, endpoint?: Endpoint) =>
    cluster.at<typeof contractTables>(
      books as never,
      cluster.cluster.members[member] ?? "",
      openEndpoint(chain, endpoint),
    );
  const poll = (member: number, endpoint?: Endpoint) =>
    pollContract(followed, at(member, endpoint));
  return {
    cluster,
    followed,
    at,
    poll,
    heard: (): number[] => cluster.call("GET /heard").body,
    async settle(rounds = 4) {
      for (let turn = 0; turn < 3 * rounds; turn += 1) await poll(turn % 3);
      return poll(0);
    },
  };
}

test("an event needs a quorum of members that have seen the same", async () => {
  const chain = plainChain();
  const { poll, heard } = release(chain);
  chain.mine([1, 2]);
  await poll(0);
  await poll(0);
  await poll(1, { lies: "events" });
  expect(heard()).toEqual([]);
  await poll(2);
  expect(heard()).toEqual([1, 2]);
});

test("by default only final blocks are read", async () => {
  const chain = plainChain();
  const { followed, at } = release(chain);
  for (const amount of [1, 2, 3]) chain.mine([amount]);
  const report = vi.fn(async () => undefined);
  const context = at(0);
  const rpc: Rpc = (method, params, take) =>
    context.rpc(method, params[0] === "finalized" ? ["0x2"] : params, take);
  const base = { ...context, rpc, report, chain: { ...context.chain, chainId: 8453 } };
  await pollContract({ ...followed, confirmations: undefined }, base);
  expect(report.mock.calls).toMatchObject([[{}, { logs: [{ block: 1 }, { block: 2 }] }]]);
});

test("members whose release lacks a handler cannot make the leader skip its events", async () => {
  const chain = plainChain();
  const { at, settle, heard } = release(chain, { handled: ["Paid", "Refunded"] });
  chain.mine([1_000_000, 1]);
  for (const member of [0, 1, 2]) await pollContract(release(chain).followed, at(member));
  expect(heard()).toEqual([]);
  await settle();
  expect(heard()).toEqual([1_000_000, 1]);
});

test("an event that the chain drops after it was handled stops the contract, until a release skips it", async () => {
  const chain = plainChain();
  const first = release(chain);
  chain.mine([1]);
  await first.settle();
  chain.rollBack(1);
  chain.mine();
  chain.mine([2]);
  expect(await first.settle()).toContain("the chain has replaced block 1");
  expect(first.heard()).toEqual([1]);
  const second = release(chain, { startBlock: 2 }, first.cluster);
  expect(await second.settle()).toBeNull();
  expect(second.heard()).toEqual([1, 2]);
});

test("blocks without events that the chain replaces are read again", async () => {
  const chain = plainChain({ blockMs: 40_000 });
  const { settle, heard } = release(chain);
  for (const amounts of [[1], [], [], []]) chain.mine(amounts);
  await settle();
  chain.rollBack(3);
  for (const amounts of [[2], [], [3]]) chain.mine(amounts);
  expect(await settle()).toBeNull();
  expect(heard()).toEqual([1, 2, 3]);
});

test("a contract that gets no events says why", async () => {
  const chain = plainChain();
  const { followed, at, poll } = release(chain, { address: `0x${"11".repeat(20)}` });
  expect(await poll(0)).toContain("is not a contract on chain 31337");
  const elsewhere = { ...at(0), chain: { ...at(0).chain, chainId: 1 } };
  expect(await pollContract(followed, elsewhere)).toContain("no address for it on chain 1");
  expect(await pollContract(followed, { ...at(0), clusterVersion: () => 8 })).toContain("upgraded");
});

test("a cluster that waits for a restore handles no event", async () => {
  const chain = plainChain();
  const { followed, at, heard } = release(chain);
  chain.mine([1]);
  for (const member of [0, 1, 2])
    expect(await pollContract(followed, { ...at(member), awaitsRestore: () => true })).toBeNull();
  expect(heard()).toEqual([]);
});

test("a contract that replaces onEvents goes on after the last event that was handled", async () => {
  const chain = plainChain();
  const books = declareBooks();
  onEvents(books, "shop", ({ args, nth }, c) => {
    if (nth > 2) throw new Error("the upgrade begins");
    c.heard.set(String(nth - 1).padStart(6, "0"), Number(Object(args).amount));
  });
  const old = inMemory([events, books]);
  const members = old.cluster.members.map((member) => old.at(events, member, chain.rpc()));
  const noteProblem = vi.fn();
  const checkSources = createSourceCheck({ ...members[0], dependsOn: () => noteProblem } as never);
  checkSources();
  const body = { address: shop, events: [paid], startBlock: 0 };
  old.call("PUT /api/v1/events/sources/:name", { params: { name: "shop" }, body });
  checkSources();
  expect(noteProblem.mock.calls).toEqual([[expect.stringContaining("sources/shop")], [null]]);
  chain.mine([1, 2, 3]);
  for (const member of members) await pollAllSources(member, reports);
  await old.advance(0);
  expect(old.call("GET /heard").body).toEqual([1, 2]);
  const { settle, heard } = release(chain, {}, old);
  await settle();
  expect(heard()).toEqual([1, 2, 3]);
});

test.each([1, 2, 3, 4, 5, 6])(
  "each event is handled once and in order, with seed %i",
  async (seed) => {
    let state = seed;
    const draw = (count: number) => {
      state = (state * 48_271) % 2_147_483_647;
      return state % count;
    };
    const chain = plainChain({ blockMs: 20_000 });
    const check = () => {
      if (draw(4) === 0) throw new Error("a bad moment");
    };
    const both = ["Paid", "Refunded"] as const;
    const releases: readonly Release[] = [
      { handled: ["Paid"] },
      { handled: ["Refunded"] },
      { handled: both },
      { handled: both, address: `0x${"11".repeat(20)}` },
    ];
    let running = release(chain, { confirmations: 3, check });
    let highest = 0;
    const mine = () =>
      chain.mine(Array.from({ length: draw(4) }, () => 10 + draw(4_000) + draw(2) * 1_000_000));
    for (let step = 0; step < 150; step += 1) {
      const choice = draw(20);
      highest = Math.max(highest, chain.blocks.length);
      if (choice < 5) mine();
      else if (choice === 5 && chain.blocks.length === highest) chain.rollBack(1 + draw(2));
      else if (choice === 6)
        running = release(
          chain,
          { ...releases[draw(4)], confirmations: 3, check },
          running.cluster,
        );
      else await running.poll(draw(3), { lag: draw(2) });
    }
    const last = release(chain, { handled: both }, running.cluster);
    expect(await last.settle()).toBeNull();
    const amounts = chain.events().map(({ amount }) => Number(amount));
    expect(Object.groupBy(last.heard(), (amount) => String(isRefund(amount)))).toEqual(
      Object.groupBy(amounts, (amount) => String(isRefund(amount))),
    );
  },
);
