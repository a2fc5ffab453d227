/** The members' events from a real chain that reorganises again and again, while nodes are killed. */

import { setTimeout as pause } from "node:timers/promises";
import * as AbiEvent from "ox/AbiEvent";
import { beforeAll, expect, test, vi } from "vitest";
import { createRandom } from "../../scripts/lib/random.ts";
import { rpc } from "../support/anvil.ts";
import { getJson } from "../support/clients.ts";
import { useCluster } from "../support/cluster.ts";
import { readWholeNumber, seed } from "../support/seed.ts";

const patience = { timeout: 60_000, interval: 200 };
const pageSize = 1_000;
const paid = "event Paid(uint256 amount)";
/** Contract code that emits the word in its call data as an event: CALLDATACOPY, LOG1. */
const runtime = `60206000600037${`7f${AbiEvent.getSelector(paid).slice(2)}`}60206000a100`;
const creation = `0x602e600c600039602e6000f3${runtime}`;

type PaidEvent = { readonly block: number; readonly transaction: string; readonly amount: string };
type ApiEvent = Omit<PaidEvent, "amount"> & { readonly args: { readonly amount: string } };
const cluster = useCluster();
let [account, shop] = ["", ""];
let amount = 0;

const callRpc = <T>(method: string, params: readonly unknown[] = []) =>
  rpc<T>(cluster.rpcUrl, method, params);

/** Sends a transaction. A block is mined for each, soon after. */
async function transact(transaction: object): Promise<{ readonly contractAddress: string }> {
  const hash = await callRpc<string>("eth_sendTransaction", [{ from: account, ...transaction }]);
  for (;;) {
    const receipt = await callRpc<{ contractAddress: string } | null>("eth_getTransactionReceipt", [
      hash,
    ]);
    if (receipt !== null) return receipt;
  }
}

async function pay(): Promise<void> {
  amount += 1;
  await transact({ to: shop, data: `0x${amount.toString(16).padStart(64, "0")}` });
}

/** A new index from block zero. */
async function readChainEvents(): Promise<readonly PaidEvent[]> {
  type Log = { blockNumber: string; transactionHash: string; data: string };
  const logs = await callRpc<Log[]>("eth_getLogs", [{ address: shop, fromBlock: "0x0" }]);
  return logs.map(({ blockNumber, transactionHash, data }) => ({
    block: Number(blockNumber),
    transaction: transactionHash,
    amount: String(Number(data)),
  }));
}

async function fetchConfirmedEvents(position: number): Promise<readonly PaidEvent[]> {
  const url = `${cluster.nodes[position]?.url}/api/v1/events?source=shop&state=confirmed`;
  const rows: ApiEvent[] = [];
  for (let isMore = true; isMore;) {
    const page = `${url}&limit=${pageSize}&skip=${rows.length}`;
    const found = await getJson<readonly ApiEvent[]>(page).catch(() => []);
    rows.push(...found);
    isMore = found.length === pageSize;
  }
  return rows.map(({ block, transaction, args }) => ({ block, transaction, ...args })).reverse();
}

const waitUntilIndexed = (position: number) =>
  vi.waitFor(
    async () => expect(await fetchConfirmedEvents(position)).toEqual(await readChainEvents()),
    patience,
  );

beforeAll(async () => {
  [account = ""] = await callRpc<string[]>("eth_accounts");
  shop = (await transact({ data: creation })).contractAddress;
  // These blocks are older than any reorganisation below: they have the members, and the shop.
  await callRpc("anvil_mine", ["0x14"]);
  const source = { address: shop, events: [paid], startBlock: 0 };
  const url = `${cluster.nodes[0]?.url}/api/v1/events/sources/shop`;
  const headers = { "content-type": "application/json" };
  const put = await fetch(url, { method: "PUT", headers, body: JSON.stringify(source) });
  expect(put.status).toBe(200);
});

/** Each kill takes as long as a node's restart. */
const kills = readWholeNumber("KILLS", 4);
const killsPerRound = 5;
const random = createRandom(seed);

/** Pays until aborted, while the chain drops its last blocks again and again. */
async function reorganise(signal: AbortSignal): Promise<void> {
  for (let depth = 1; !signal.aborted; depth = (depth % 12) + 1) {
    // Members poll once a second, so they have confirmed some of these before they are dropped.
    for (let left = random.integer(3, 15); left > 0; left -= 1) {
      await pay();
      await pause(200);
    }
    if (random.chance(0.2)) await dropBlocks("anvil_rollback", [random.integer(1, 6)]);
    else await dropBlocks("anvil_reorg", [depth, []]);
  }
}

/**
 * Drops the last blocks. Automine is off meanwhile: if anvil mined a member's transaction then, the blocks between
 * the old and the new end would be missing.
 */
async function dropBlocks(method: string, params: readonly unknown[]): Promise<void> {
  await callRpc("evm_setAutomine", [false]);
  await pause(100);
  await callRpc(method, params);
  await callRpc("evm_setAutomine", [true]);
  await callRpc("evm_mine");
}

/** Only one at a time: a chain that takes back the restart of a whole cluster is outside the fault model. */
async function killOne(): Promise<void> {
  await pause(random.integer(0, 2_000));
  const killed = random.integer(0, 2);
  await cluster.kill(killed, "SIGKILL");
  await cluster.restart(killed);
  await cluster.waitUntilServing(60_000);
}

test(
  `nodes killed at random during reorgs report the same events as a fresh read of the chain (FUZZ_SEED=${seed})`,
  async () => {
    for (let killed = 0; killed < kills;) {
      const ending = new AbortController();
      const reorganising = reorganise(ending.signal);
      const until = Math.min(kills, killed + killsPerRound);
      try {
        for (; killed < until; killed += 1) await killOne();
      } finally {
        ending.abort();
        await reorganising;
      }
      // A chain that became shorter reports nothing until it has grown again.
      for (let left = 8; left > 0; left -= 1) await pay();
      for (const position of cluster.positions()) await waitUntilIndexed(position);
    }
    expect(await readChainEvents()).not.toEqual([]);
  },
  60_000 * (kills + 1),
);
