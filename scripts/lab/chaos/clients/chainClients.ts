/**
 * Clients whose results rest on the chain: one orders payments from `payouts.ts`, and one makes anchored calls. Both
 * compare what the cluster tells them with the chain itself, past the providers.
 */
import { setTimeout as delay } from "node:timers/promises";
import * as AbiFunction from "ox/AbiFunction";
import { z } from "zod";
import { membershipAbi } from "../../../../node/src/chain/abi/membership.abi.ts";
import { decodeResult } from "../../../../node/src/lib/abiDecoding.ts";
import { type ClusterUnderTest, unseen } from "../../clusterUnderTest.ts";
import type { AnchoredWrite, ChainHistory, Payment, TimeSpan } from "../judge/chainHistory.ts";
import { call } from "./call.ts";
import type { StoreClientOptions } from "./storeClients.ts";

export type ChainClients = {
  /** Reverts blocks, and records that. */
  readonly revert: ClusterUnderTest["cluster"]["chain"]["revert"];
  /** Resolves once the clients have stopped, and their last calls have ended or taken too long. */
  settled(): Promise<ChainHistory>;
};

type Client = StoreClientOptions & {
  readonly members: ClusterUnderTest["nodes"];
  readonly chain: NonNullable<ClusterUnderTest["trueChain"]>;
  /** Whether a call that has begun may still be repeated. */
  readonly hasTime: () => boolean;
};

const payerCount = 2;
const retryMs = 500;
const settleMs = 120_000;
const oneEther = "0xde0b6b3a7640000";
const latestAnchor = AbiFunction.fromAbi(membershipAbi, "latestAnchor");
const rowSchema = z.object({ status: z.enum(["pending", "paid", "not paid"]) });
const walletsSchema = z.object({
  wallets: z.array(z.object({ service: z.string(), address: z.string() })),
});
const statusSchema = z.object({ commitIndex: z.number() });

/** @returns null unless the cluster has the production shape */
export function startChainClients(
  options: StoreClientOptions,
  { nodes: members, trueChain: chain, cluster }: ClusterUnderTest,
): ChainClients | null {
  if (chain === null) return null;
  let deadlineMs = Number.POSITIVE_INFINITY;
  const client = { ...options, members, chain, hasTime: () => performance.now() < deadlineMs };
  const reverts: TimeSpan[] = [];
  const paying = Array.from({ length: payerCount }, (_, payer) => keepPaying(client, payer));
  const anchoring = keepAnchoring(client);
  return {
    async revert(how, blocks) {
      const startedNs = options.nowNs();
      const depth = await cluster.chain.revert(how, blocks);
      reverts.push({ startedNs, endedNs: options.nowNs() });
      return depth;
    },
    async settled() {
      deadlineMs = performance.now() + settleMs;
      const rows = (await Promise.all(paying)).flat();
      const anchored = await anchoring;
      const payments = await awaitPayments(client, rows).catch(unseen);
      return { payments, anchored, reverts };
    },
  };
}

async function keepPaying(client: Client, payer: number): Promise<Omit<Payment, "received">[]> {
  const rows: Omit<Payment, "received">[] = [];
  while (!client.signal.aborted) {
    const to = `0xcafe${`${rows.length * payerCount + payer}`.padStart(36, "0")}`;
    let row: z.infer<typeof rowSchema> = { status: "pending" };
    while (row.status === "pending" && client.hasTime()) {
      // A reorganisation also undoes the funding.
      await fundWallet(client);
      row = (await send(client.random.pick(client.nodes), `PUT /payouts/${to}`, rowSchema)) ?? row;
      await delay(retryMs);
    }
    rows.push({ ...row, to });
  }
  return rows;
}

/** The leader may still have to send a payment again that the last reorganisation has dropped. */
async function awaitPayments(
  client: Client,
  rows: readonly Omit<Payment, "received">[],
): Promise<readonly Payment[]> {
  for (;;) {
    const payments = await Promise.all(
      rows.map(async (row) => {
        const balance = await client.chain.rpc.call("eth_getBalance", [row.to, "latest"]);
        return { ...row, received: Number(balance) };
      }),
    );
    if (payments.every(({ received }) => received > 0) || !client.hasTime()) return payments;
    await fundWallet(client);
    await delay(retryMs);
  }
}

async function fundWallet({ members, random, chain }: Client): Promise<void> {
  const report = await send(random.pick(members), "GET /@cluster/effects", walletsSchema);
  const wallet = report?.wallets.find(({ service }) => service === "payouts");
  if (wallet === undefined) return;
  await chain.rpc.call("anvil_setBalance", [wallet.address, oneEther]).catch(() => undefined);
}

/** After the clients have stopped, it goes on until one more call is confirmed. */
async function keepAnchoring(client: Client): Promise<readonly AnchoredWrite[]> {
  const writes: AnchoredWrite[] = [];
  while (client.hasTime()) {
    const isLast = client.signal.aborted;
    const write = await writeAnchored(client);
    writes.push(write);
    if (isLast && write.isConfirmed) break;
    await delay(retryMs);
  }
  return writes;
}

async function writeAnchored(client: Client): Promise<AnchoredWrite> {
  const { nodes, members, random, chain, nowNs } = client;
  const startedNs = nowNs();
  const status = await send(random.pick(members), "GET /status", statusSchema);
  const reply = await call({
    url: `${random.pick(nodes).url}/v3/kv/put`,
    method: "POST",
    headers: { "content-type": "application/json", anchored: "0" },
    body: JSON.stringify({ key: btoa("anchored"), value: "" }),
    timeoutMs: 10_000,
  });
  const request = { to: chain.contract, data: AbiFunction.encodeData(latestAnchor) };
  const anchorIndex = await chain.rpc.call("eth_call", [request, "latest"]).then(
    (data) => Number(decodeResult(latestAnchor, data as `0x${string}`).index),
    () => null,
  );
  const isConfirmed = reply.outcome === "ok";
  const indexBefore = status?.commitIndex ?? 0;
  return { startedNs, endedNs: nowNs(), isConfirmed, indexBefore, anchorIndex };
}

/** @returns null if the call has failed, or a node that starts lacks a field */
async function send<Body>(
  { url, root }: Client["members"][number],
  route: `${"GET" | "PUT"} /${string}`,
  schema: z.ZodType<Body>,
): Promise<Body | null> {
  const [method, path] = route.split(" ") as ["GET" | "PUT", string];
  const request = { url: `${url}${path}`, method, headers: {}, body: null, timeoutMs: 3_000, root };
  const reply = await call(request);
  return reply.outcome === "ok" ? (schema.safeParse(reply.body).data ?? null) : null;
}
